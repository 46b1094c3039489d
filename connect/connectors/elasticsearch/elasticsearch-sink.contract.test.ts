// test: elasticsearch-sink keeps the contract on OpenSearch.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  missingOpensearch,
  type SearchServer,
  startOpensearch,
} from "../../../test/connect/servers/opensearch.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import { type ContractChange, checkSink, Relay } from "../../index.ts";

describe.concurrent("the contract", { ...skipWhen(missingOpensearch), timeout: 300_000 }, () => {
  let cluster: Cluster;
  let server: SearchServer;

  beforeAll(async () => {
    [cluster, server] = await Promise.all([Cluster.start({ brokers: 1 }), startOpensearch()]);
  }, 200_000);

  afterAll(() => Promise.all([cluster?.stop(), server?.[Symbol.asyncDispose]()]));

  it.each(["insert", "upsert"])("holds for elasticsearch-sink with write.method=%s", async (method) => {
    await using outage = await Relay.start(server.port);
    const block = (isOn: boolean) =>
      server.request("PUT", `/${method}/_settings`, { "index.blocks.write": isOn });
    const report = await checkSink({
      bootstrap: cluster.bootstrap,
      topic: method,
      config: {
        "connector.class": "elasticsearch-sink",
        "connection.url": `http://127.0.0.1:${outage.port}`,
        "write.method": method,
        "behavior.on.null.values": "delete",
        "behavior.on.malformed.documents": "ignore",
        "tasks.max": 2,
      },
      changes: "deletes",
      stores: "table",
      outage,
      reset: true,
      refusal: { begin: () => block(true), end: () => block(false) },
      read: async () => [...(await server.documents(method)).values()] as ContractChange[],
    });
    expect(report.repeated).toBe(0);
  });
});
