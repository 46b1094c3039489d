// test: the part `apache-kafka`. Starts Apache Kafka, unless KAFKA_BOOTSTRAP_APACHE names a cluster, and runs
// the tests of cluster-kinds.ts on it. Arguments select other test files.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants, tmpdir } from "node:os";
import { Admin } from "../../client/index.ts";
import { kafkaFrom, kafkaLibs } from "../../tools/bench/systems/apache-kafka.ts";
import { withFixtures } from "../parts/fixtures.ts";
import { clusterKindVariable, filesOf, parts, runFiles } from "../parts/parts.ts";

const settings = {
  "auto.create.topics.enable": "true",
  "group.initial.rebalance.delay.ms": "0",
  "group.consumer.heartbeat.interval.ms": "500",
  "group.consumer.min.heartbeat.interval.ms": "500",
  "group.share.heartbeat.interval.ms": "500",
  "group.share.min.heartbeat.interval.ms": "500",
  "group.share.assignment.interval.ms": "0",
  "group.share.min.record.lock.duration.ms": "1000",
  "share.coordinator.state.topic.num.partitions": "1",
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "3",
  // A changed setting restarts the cleaner, and two buffers of the default size do not fit in the heap.
  "log.cleaner.dedupe.buffer.size": "4194304",
};
/** The optimizing compiler costs more than it saves in so short a run. */
const environment = { KAFKA_ANCHOR_HEAP: "-Xmx512m -XX:TieredStopAtLevel=1" };

/** Returns its address, or "" without Java or Maven. It stops when this process exits. */
async function startKafka(): Promise<string> {
  if ((await kafkaLibs().catch(() => null)) === null) return "";
  const { connection } = await kafkaFrom(null, tmpdir())({ brokers: 1, settings, environment });
  // Kafka creates the offsets topic at its first use, and kafkajs' admin client fails in the meantime.
  await using admin = new Admin(connection);
  await admin.listGroupOffsets("starts-the-coordinator");
  return connection.bootstrap;
}

/** The tests of foreign clients need three brokers, and on Apache Kafka they would test nothing of Ottla. */
function defaultFiles(): string[] {
  return filesOf(parts.filter(({ name }) => name !== "clients")).filter((file) =>
    withFixtures(file).some(({ path }) => path === "test/conformance/cluster-kinds.ts"),
  );
}

const files = process.argv.length > 2 ? process.argv.slice(2) : defaultFiles();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
  process.once(signal, () => process.exit(128 + constants.signals[signal]));
process.env.KAFKA_BOOTSTRAP_APACHE ||= await startKafka();
process.env[clusterKindVariable] = "Apache Kafka";
const [command, ...args] = runFiles;
const [code] = await once(spawn(command, [...args, ...files], { stdio: "inherit" }), "exit");
process.exitCode = code ?? 1;
