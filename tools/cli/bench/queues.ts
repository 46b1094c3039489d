// `ottla bench queues`: share groups beside Apache Kafka's, and the worker beside BullMQ.
import type { Command } from "commander";
import { missingForBullMq } from "../../bench/queues/bullmq.ts";
import { measureJavaQueues, measureWorkers, type QueuesShape } from "../../bench/queues/queues.ts";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";
import { runBench } from "./measure.ts";
import { chosen, flushOf, numbers, type Options, withFlush } from "./options.ts";

type Flags = Pick<QueuesShape, "consumers" | "concurrency" | "window" | "profile"> & {
  only?: string;
  brokers?: string;
  jobs?: number;
};

/** Shorter than in the other benchmarks, because there are fourteen cases. */
const usual = { pairs: 3, seconds: 1, kafkaWarmup: 40, ottlaWarmup: 6, jobs: 600_000 };
const quick = { pairs: 1, seconds: 1, kafkaWarmup: 0, ottlaWarmup: 0, jobs: 60_000 };

export function addQueuesCommand(bench: Command): void {
  const command = withFlush(bench.command("queues"))
    .description("share groups: Java's consumer on Ottla and Apache Kafka, and ShareConsumer beside BullMQ")
    .option("--only <part>", "java (implies --kafka) or worker (needs BullMQ and redis-server)")
    .option("--brokers <n,...>", "java: 1, 3 or both")
    .option("--consumers <n,...>", "java: numbers of consumers", numbers(1, 200), [1, 6])
    .option("--window <n>", "java: share.partition.max.record.locks", wholeNumber(100, 10_000), 2_000)
    .option("--concurrency <n,...>", "worker: concurrent jobs", numbers(1), [1, 16, 100])
    .option("--jobs <n>", "the largest backlog of a run", wholeNumber(6_000))
    .option("--profile <folder>", "write CPU profiles of Ottla's brokers and worker to this folder")
    .action(benchQueues);
  for (const option of command.options) {
    const name = option.attributeName() as keyof typeof usual;
    const defaults = `(${usual[name]}; with --quick ${quick[name]})`;
    if (name in usual) option.description = `${option.description.split(" (")[0]} ${defaults}`;
  }
}

function benchQueues(given: Options<Flags>, command: Command): Promise<void> {
  const options = { kafka: true as const, ...(given.quick ? quick : usual), ...given };
  const parts = chosen(options.only, ["java", "worker"], "--only");
  const brokers = chosen(options.brokers, ["1", "3"], "--brokers").map(Number);
  const shape = { ...options, brokers, flush: flushOf(options) };
  const missing = parts.includes("worker") ? missingForBullMq() : null;
  if (missing !== null) throw new UsageError(`bench queues needs ${missing}; --only java runs without it`);
  return runBench(options, command, async (bench, systems) => [
    ...(parts.includes("java") ? await measureJavaQueues(bench, systems, shape) : []),
    ...(parts.includes("worker") ? await measureWorkers(bench, systems[0], shape) : []),
  ]);
}
