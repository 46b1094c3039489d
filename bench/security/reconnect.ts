// adapter: many clients connect at the same moment with TLS and SCRAM, as they do after a network outage.
// Handshakes and logins run on the brokers' only thread, so they could delay heartbeats and move leaderships.
import { randomUUID } from "node:crypto";
import { Admin } from "../../client/index.ts";
import type { Systems } from "../both-systems.ts";
import { type Bench, compare } from "../compare.ts";
import type { BenchRow, Measurement } from "../measure/row.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { withTopic } from "../topics.ts";
import type { TlsFiles } from "./tls-files.ts";

const shape = { partitions: 24, replicas: 3, flush: "durable" };

export async function measureReconnect(
  bench: Bench,
  { startOttla }: Systems,
  { tls, clients }: { tls: TlsFiles; clients: number },
): Promise<BenchRow[]> {
  const sasl = { mechanism: "scram-sha-512", username: "bench", password: randomUUID() } as const;
  const settings = {
    ...tls.settings("SASL_SSL"),
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "ottla.bootstrap.user": sasl.username,
    "ottla.bootstrap.password": sasl.password,
  };
  const cluster = await startOttla({ brokers: 3, settings, connection: { ssl: tls.ssl, sasl } });
  try {
    const name = `${clients.toLocaleString("en-US")} clients connect at once with TLS and SCRAM`;
    const head = { name, unit: "s", flush: shape.flush, isLowerBetter: true };
    return await compare(bench, [cluster], head, () => connectAll(cluster, clients));
  } finally {
    await cluster.stop();
  }
}

function connectAll(cluster: BenchCluster, count: number): Promise<Measurement> {
  return withTopic(cluster, shape, async (topic, admin) => {
    const before = await epochs(admin, topic);
    const addresses = cluster.connection.bootstrap.split(",");
    let failures = 0;
    const onEvent = ({ kind }: { kind: string }): void => {
      if (kind === "connectFailed") failures += 1;
    };
    const clients = Array.from({ length: count }, (_, index) => {
      return new Admin({ ...cluster.connection, bootstrap: addresses[index % addresses.length]!, onEvent });
    });
    try {
      const startMs = performance.now();
      await Promise.all(clients.map((client) => client.describeCluster()));
      const seconds = (performance.now() - startMs) / 1000;
      const moved = (await epochs(admin, topic)) - before;
      return { value: seconds, also: { "max leader changes": moved, "max failed attempts": failures } };
    } finally {
      await Promise.all(clients.map((client) => client.close()));
    }
  });
}

/** A sum that grows with every change of a partition's leader or of the active controller. */
async function epochs(admin: Admin, topic: string): Promise<number> {
  const [described] = await admin.describeTopics([topic]);
  const { leaderEpoch } = await admin.describeQuorum();
  return described!.partitions.reduce((sum, partition) => sum + partition.leaderEpoch, leaderEpoch);
}
