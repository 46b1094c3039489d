// test: overview, map and traffic while brokers die, pause and return, and with a restricted login.
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, it, vi } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { type TestConsole, testConsole } from "./api-client.ts";

const overviewOf = async ({ api }: TestConsole) => (await (await api.cluster.overview.$get()).json()).data;
const mapOf = async ({ api }: TestConsole) => (await api.cluster.map.$get({ query: {} })).json();
const trafficOf = async ({ api }: TestConsole) => (await (await api.cluster.traffic.$get()).json()).data;
const eventually = <T>(check: () => Promise<T>): Promise<T> =>
  vi.waitFor(check, { timeout: 45_000, interval: 100 });

async function listener(answer: RequestListener): Promise<{ address: string } & Disposable> {
  const server = createServer(answer).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}

describe("the cluster's API", { timeout: 120_000 }, () => {
  it.each(["pause", "kill"] as const)(
    "follows a %s of the controller, its only bootstrap server",
    async (fault) => {
      await using cluster = await Cluster.start({ settings: { "auto.leader.rebalance.enable": false } });
      await cluster.createTopic("orders", { partitions: 6, replicationFactor: 3 });
      const victim = cluster.broker(cluster.controllerId());
      await using served = await testConsole({ connection: { bootstrap: victim.address } });
      await eventually(async () => {
        expect(await overviewOf(served)).toMatchObject({ troubles: [], quorum: { leaderId: victim.id } });
        expect((await mapOf(served)).data.leaders).toContainEqual([victim.id, 2]);
      });

      await victim[fault]();
      await eventually(async () => {
        const { data, problem } = await mapOf(served);
        expect(problem).toBeNull();
        expect(data).toMatchObject({ offline: 0, outOfSync: 6 });
        expect(data.topics[0]!.cells!.leaders).not.toContain(victim.id);
      });
      await eventually(async () => {
        const { brokers, troubles } = await overviewOf(served);
        expect(brokers.filter(({ isController }) => isController)).toMatchObject([{ state: "up" }]);
        expect(brokers.find(({ id }) => id === victim.id)).toMatchObject({ leaders: 0, replicas: 6 });
        expect(troubles.map(({ title }) => title)).toEqual([
          `Broker ${victim.id} (${victim.address}) does not answer: ${
            fault === "kill"
              ? "nothing listens there (ECONNREFUSED)"
              : "it may be paused, overloaded or cut off from here"
          }.`,
          "6 partitions are under-replicated (orders-0, orders-1, orders-2 and 3 more).",
        ]);
      });

      await (fault === "kill" ? victim.restart() : victim.resume());
      await eventually(async () =>
        expect(await overviewOf(served)).toMatchObject({ troubles: [], counts: { notPreferred: 2 } }),
      );
      const elected = await served.api.cluster["elect-leaders"].$post({ json: {} });
      expect(await elected.json()).toEqual({ elected: 2, failed: 0 });
      await eventually(async () => expect((await mapOf(served)).data.leaders).toContainEqual([victim.id, 2]));
    },
  );

  it("reports too few replicas, a lost quorum and a cluster that is down", async () => {
    await using cluster = await Cluster.start();
    const configs = { "min.insync.replicas": 3 };
    await cluster.createTopic("orders", { partitions: 3, replicationFactor: 3, configs });
    await using served = await testConsole({ connection: cluster.connection });
    const shows = (title: string | RegExp) =>
      eventually(async () =>
        expect((await overviewOf(served)).troubles.map((one) => one.title).join(" ")).toMatch(title),
      );
    await cluster.broker(1).kill();
    await shows("3 partitions are below min.insync.replicas (orders-0, orders-1, orders-2).");
    await cluster.broker(2).kill();
    await shows(/^No controller is active.* Broker 1 .* does not answer.* Broker 2 .* does not answer/);
    await cluster.broker(3).kill();
    await shows(/^The cluster does not answer\.$/);
    const down = { state: "down", leaders: null };
    expect(await overviewOf(served)).toMatchObject({ brokers: [down, down, down], counts: null });
    await eventually(async () =>
      expect(await mapOf(served)).toMatchObject({ problem: { kind: "unavailable" }, data: { offline: 3 } }),
    );
  });

  it("measures traffic by end offsets if no listener serves metrics, and follows no redirect", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await cluster.createTopic("orders");
    const reached: unknown[] = [];
    using elsewhere = await listener(({ url }, response) => response.end(String(reached.push(url))));
    using moved = await listener((_, response) =>
      response.writeHead(302, { location: `http://${elsewhere.address}/metrics` }).end(),
    );
    await using served = await testConsole({ connection: cluster.connection, http: [moved.address] });
    const producer = cluster.producer();
    await eventually(async () => {
      await producer.send({ topic: "orders", value: "a suit" });
      const { origin, points } = await trafficOf(served);
      expect([origin, points.at(-1)!.inBytes]).toEqual(["offsets", null]);
      expect(points.at(-1)!.inRecords).toBeGreaterThan(0);
    });
    expect((await overviewOf(served)).problems.metrics).toMatchObject({ kind: "unavailable" });
    expect(reached).toEqual([]);
  });

  it("shows a restricted login only its topics, and keeps the load of a silent listener", async () => {
    await using cluster = await Cluster.start({ brokers: 1, secure: true });
    for (const name of ["orders", "salaries"]) await cluster.createTopic(name, { partitions: 2 });
    let written = 0;
    let isSilent = false;
    using node = await listener(({ url }, response) => {
      if (isSilent) return;
      written += 1_000;
      const metrics = [
        `kafka_server_brokertopicmetrics_bytesin_total{topic="salaries"} ${written}`,
        "process_resident_memory_bytes 5000",
        "ottla_transactions_oldest_open_seconds 130",
      ];
      response.end(url === "/metrics" ? metrics.join("\n") : JSON.stringify({ node: 1 }));
    });
    const connection = await cluster.addUser("shop", { roles: ["producer:orders"] });
    await using served = await testConsole({ connection, http: [node.address] });
    await eventually(async () => {
      const all = await Promise.all([overviewOf(served), mapOf(served), trafficOf(served)]);
      expect(all[0]).toMatchObject({
        counts: { topics: 1 },
        quorum: "unknown",
        troubles: [{ title: "A transaction has been open for 2 min." }],
        problems: { quorum: { kind: "denied" } },
      });
      expect(all[2].points.at(-1)!.inBytes).toBeGreaterThan(0);
      expect(JSON.stringify(all)).not.toContain("salaries");
    });
    isSilent = true;
    await eventually(async () =>
      expect((await overviewOf(served)).brokers).toMatchObject([
        { state: "up", load: { memoryBytes: 5_000 }, loadAgeMs: expect.any(Number) },
      ]),
    );

    const sasl = { ...connection.sasl, password: "mistyped" };
    await using refused = await testConsole({ connection: { ...connection, sasl } });
    expect((await refused.api.cluster.overview.$get()).status).toBe(403);
  });
});
