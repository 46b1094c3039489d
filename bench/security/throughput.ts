// adapter: what security costs a producer: TLS compared with Apache Kafka, and a large number of ACLs
// compared with no authorizer.
import { Admin } from "../../client/index.ts";
import { type Acl, anonymousPrincipal } from "../../proto/security/acl.ts";
import { type Systems, withSystems } from "../both-systems.ts";
import { type Bench, compareSides } from "../compare.ts";
import type { BenchRow, SideName } from "../measure/row.ts";
import { type BatchName, measureThroughput, nameOf, produceOnce, throughput, unitOf } from "../produce.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import type { TlsFiles } from "./tls-files.ts";

const partitions = 6;

/** Both systems encrypt between clients and brokers, and among their nodes. */
export async function measureTls(
  bench: Bench,
  systems: Systems,
  { tls, batches, flush }: { tls: TlsFiles; batches: readonly BatchName[]; flush: readonly string[] },
): Promise<BenchRow[]> {
  const rows: BenchRow[] = [];
  const wanted = { brokers: [3], flush, settings: tls.settings("SSL"), connection: { ssl: tls.ssl } };
  await withSystems(bench, systems, wanted, async (round) => {
    for (const batch of batches) {
      const shape = { batch, replicas: 3, partitions, flush: round.flush };
      const measured = await measureThroughput(bench, round.clusters, shape);
      rows.push(...measured.map((row) => ({ ...row, name: `TLS, ${row.name}` })));
    }
  });
  return rows;
}

/** One replica and one record per request, where a check for each request weighs most. */
export async function measureAcls(bench: Bench, systems: Systems, count: number): Promise<BenchRow[]> {
  const shape = { batch: "single", replicas: 1, partitions, flush: "os" } as const;
  const name = `${count.toLocaleString("en-US")} ACLs, ${nameOf(shape)}`;
  const head = { name, unit: unitOf(shape.batch), flush: shape.flush, isLowerBetter: false };
  const side = (sideName: SideName, cluster: BenchCluster) => ({
    name: sideName,
    measure: async () => ({ row: throughput(await produceOnce(bench, cluster, shape), shape.batch) }),
  });
  const ottlaOnly = { ...systems, startKafka: null };
  const one = { brokers: [1], flush: [shape.flush] };
  const settings = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    // Lets the benchmark create the ACLs. Afterwards they cover its topics, so they decide.
    "allow.everyone.if.no.acl.found": "true",
  };
  let rows: BenchRow[] = [];
  await withSystems(bench, ottlaOnly, { ...one, settings }, async ({ clusters: [guarded] }) => {
    await using admin = new Admin(guarded!.connection);
    await admin.createAcls(benchAcls(count));
    await withSystems(bench, ottlaOnly, one, async ({ clusters: [open] }) => {
      rows = await compareSides(bench, { row: head }, [
        side("ottla", guarded!),
        side("no authorizer", open!),
      ]);
    });
  });
  return rows;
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
