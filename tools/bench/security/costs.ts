// What security costs: TLS compared with Apache Kafka, many ACLs compared with no authorizer, and
// many logins at once.
import { randomUUID } from "node:crypto";
import { Admin } from "../../../client/index.ts";
import { type Acl, anonymousPrincipal } from "../../../proto/security/acl.ts";
import { type Systems, withSystems } from "../both-systems.ts";
import { type Bench, compare, inSequence } from "../compare.ts";
import type { BenchRow, Measurement } from "../measure/row.ts";
import { type BatchName, measureThroughput, produceOnce, throughput, throughputHead } from "../produce.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { withTopic } from "../topics.ts";
import type { TlsFiles } from "./tls-files.ts";

const partitions = 6;

/** Both systems encrypt between clients and brokers, and among their nodes. */
export function measureTls(
  bench: Bench,
  systems: Systems,
  { tls, batches, flush }: { tls: TlsFiles; batches: readonly BatchName[]; flush: readonly string[] },
): Promise<BenchRow[]> {
  const wanted = { brokers: [3], flush, settings: tls.settings("SSL"), connection: { ssl: tls.ssl } };
  return withSystems(bench, systems, wanted, ({ clusters, flush }) =>
    inSequence(batches, (batch) =>
      measureThroughput(bench, clusters, { batch, replicas: 3, partitions, flush }, "TLS, "),
    ),
  );
}

/** One replica and one record per request, where a check for each request weighs most. */
export function measureAcls(bench: Bench, [ottla]: Systems, count: number): Promise<BenchRow[]> {
  const shape = { batch: "single", replicas: 1, partitions, flush: "os" } as const;
  const head = throughputHead(shape, `${count.toLocaleString("en-US")} ACLs, `);
  const one = { brokers: [1], flush: [shape.flush] };
  const settings = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    // Lets the benchmark create the ACLs. Once they cover its topics, this setting has no effect on them.
    "allow.everyone.if.no.acl.found": "true",
  };
  return withSystems(bench, [ottla], { ...one, settings }, async ({ clusters: [guarded] }) => {
    await using admin = new Admin(guarded!.connection);
    await admin.createAcls(benchAcls(count));
    return await withSystems(bench, [ottla], one, ({ clusters: [open] }) => {
      const sides = [
        { name: "ottla", cluster: guarded! },
        { name: "no authorizer", cluster: open! },
      ] as const;
      return compare(bench, sides, head, async ({ cluster }) =>
        throughput(await produceOnce(bench, cluster, shape), shape.batch),
      );
    });
  });
}

/** The first allows the benchmark's topics. The others belong to a thousand users, and half are prefixes. */
function benchAcls(count: number): Acl[] {
  return Array.from({ length: count }, (_, index) => ({
    principal: index === 0 ? anonymousPrincipal : `User:user-${index % 1_000}`,
    host: "*",
    operation: index === 0 ? "ALL" : "WRITE",
    permission: "ALLOW",
    resourceType: "TOPIC",
    resourceName: index === 0 ? "bench-" : `bench-${index}`,
    patternType: index % 2 === 0 ? "PREFIXED" : "LITERAL",
  }));
}

const reconnectTopic = { partitions: 24, replicas: 3, flush: "durable" };

/**
 * Many clients connect at the same moment, as they do after a network outage. Handshakes and logins run on
 * a broker's only thread, so they could delay heartbeats and move leaderships.
 */
export async function measureReconnect(
  bench: Bench,
  [ottla]: Systems,
  { tls, clients }: { tls: TlsFiles; clients: number },
): Promise<BenchRow[]> {
  const sasl = { mechanism: "scram-sha-512", username: "bench", password: randomUUID() } as const;
  const settings = {
    ...tls.settings("SASL_SSL"),
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "ottla.bootstrap.user": sasl.username,
    "ottla.bootstrap.password": sasl.password,
  };
  await using cluster = await ottla.start({ brokers: 3, settings, connection: { ssl: tls.ssl, sasl } });
  const name = `${clients.toLocaleString("en-US")} clients connect at once with TLS and SCRAM`;
  const head = { name, unit: "s", flush: reconnectTopic.flush };
  return await compare(bench, [cluster], head, () => connectAll(cluster, clients));
}

function connectAll(cluster: BenchCluster, count: number): Promise<Measurement> {
  return withTopic(cluster, reconnectTopic, async (topic, admin) => {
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
