// test: http-source and http-sink keep the contract.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Reply, type SeenRequest, startHttp } from "../../../test/connect/servers/http.ts";
import { Cluster } from "../../../testing/index.ts";
import { type ContractChange, checkSink, checkSource, Relay } from "../../index.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});

afterAll(() => cluster?.stop());

/** A server behind a relay, which fails now and then. During a refusal, the token has expired. */
async function startService(stack: AsyncDisposableStack, reply: (request: SeenRequest) => Reply) {
  let isRefusing = false;
  let requests = 0;
  const server = stack.use(
    await startHttp((request) => {
      if (isRefusing) return { status: 401 };
      return ++requests % 25 === 0 ? { status: 503 } : reply(request);
    }),
  );
  const outage = stack.use(await Relay.start(server.port));
  const refusal = { begin: () => (isRefusing = true), end: () => (isRefusing = false) };
  return {
    url: `http://127.0.0.1:${outage.port}`,
    faults: { bootstrap: cluster.bootstrap, outage, refusal, reset: true },
  };
}

describe.concurrent("the contract", { timeout: 300_000 }, () => {
  it.each(["oldest", "newest"])("holds for http-source with the %s item first", async (first) => {
    await using stack = new AsyncDisposableStack();
    const items: ContractChange[] = [];
    const { url, faults } = await startService(stack, ({ url: { searchParams } }) => {
      const since = Number(searchParams.get("since"));
      if (first === "oldest") return { body: items.filter(({ id }) => id >= since).slice(0, 50) };
      const from = Number(searchParams.get("from"));
      const headers = from + 20 < items.length ? { link: `</?from=${from + 20}>; rel="next"` } : {};
      return { headers, body: items.toReversed().slice(from, from + 20) };
    });
    const config = {
      "connector.class": "http-source",
      "http.request.url": first === "oldest" ? `${url}/?since=\${offset.key}` : url,
      "http.response.record.offset.pointer": "key=/id",
      "http.timer.interval.millis": 30,
    };
    const write = (changes: readonly ContractChange[]) => items.push(...changes);
    const report = await checkSource({ ...faults, topic: `from-http-${first}`, config, write });
    expect(report.changes).toBe(items.length);
  });

  it.each([false, true])("holds for http-sink with batching.enabled=%s", async (isBatching) => {
    await using stack = new AsyncDisposableStack();
    const stored: ContractChange[] = [];
    const { url, faults } = await startService(stack, ({ body }) => {
      stored.push(...[JSON.parse(body)].flat());
      return {};
    });
    const config = { "connector.class": "http-sink", "http.url": url, "batching.enabled": isBatching };
    const topic = `to-http-${isBatching}`;
    const report = await checkSink({ ...faults, topic, config, changes: "updates", read: () => stored });
    expect(stored.length).toBeGreaterThanOrEqual(report.changes);
  });
});
