// The benchmarks that put a fixed load on warm brokers.
import type { Command } from "commander";
import { measureCeilings } from "../../bench/ceilings/ceilings.ts";
import { inSequence } from "../../bench/compare.ts";
import { fetching, measureEndToEnd, measureFetch } from "../../bench/fetch.ts";
import { measureIdle, measureMany } from "../../bench/partitions.ts";
import { measureLatency, measureThroughput } from "../../bench/produce.ts";
import { measureAcls, measureReconnect, measureTls } from "../../bench/security/costs.ts";
import { createTlsFiles } from "../../bench/security/tls-files.ts";
import { measureTransactions, transactionCases, warmingFor } from "../../bench/transactions.ts";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";
import { runBench, runRounds } from "./measure.ts";
import { chosen, flushOf, numbers, type Options, withFlush } from "./options.ts";

const count = wholeNumber(1);
const batchNames = ["16", "64", "single"] as const;
const replicasText = "1 (acks=1), 3 (acks=all) or both";
const replicasOf = (text: string): number[] => chosen(text, ["1", "3"], "--replicas").map(Number);

type ProduceOptions = Options<{ replicas?: string; batch?: string; partitions: number; rate?: number }>;

export function addProduceCommands(bench: Command): void {
  withShapes(bench.command("produce"))
    .description("maximum produce throughput")
    .action((options: ProduceOptions, command: Command) =>
      runShapes(options, command, "1,3", measureThroughput),
    );
  withShapes(bench.command("latency"))
    .description("produce latency at a fixed rate, counted from when each request was due")
    .option("--rate <n>", "requests per second (default: half of the slower system's maximum)", count)
    .action((options: ProduceOptions, command: Command) =>
      runShapes(options, command, "3", (one, clusters, shape) =>
        measureLatency(one, clusters, shape, options.rate ?? null),
      ),
    );
  withShapes(bench.command("ceilings"))
    .description("throughput compared with minimal TCP and gRPC programs (flush policy os)")
    .action(({ kafka: _, against: __, ...options }: ProduceOptions, command: Command) =>
      runShapes({ ...options, flush: "os" }, command, "1,3", (one, [ottla], shape) =>
        measureCeilings(one, ottla!, shape, options.data),
      ),
    );
}

function withShapes(command: Command): Command {
  return withFlush(command)
    .option("--replicas <n,...>", replicasText)
    .option("--batch <size,...>", "16, 64 (KiB of 1 KiB records) or single (one 1 KiB record per request)")
    .option("--partitions <n>", "number of partitions", count, 6);
}

function runShapes(
  options: ProduceOptions,
  command: Command,
  replicasDefault: string,
  measure: typeof measureThroughput,
): Promise<void> {
  const { replicas = replicasDefault, partitions } = options;
  const wanted = { brokers: replicasOf(replicas), flush: flushOf(options) };
  const batches = chosen(options.batch, batchNames, "--batch");
  return runRounds(options, command, wanted, (bench, { clusters, brokers, flush }) =>
    inSequence(batches, (batch) => measure(bench, clusters, { batch, replicas: brokers, partitions, flush })),
  );
}

export function addBrokerCommands(bench: Command): void {
  withFlush(bench.command("fetch"), "os")
    .description("fetch throughput of one consumer, from the page cache")
    .option("--fill <mib>", "size of the partition, in MiB", count, 256)
    .action((options: Options<{ fill: number }>, command: Command) => {
      const shapesOf = (flush: string) =>
        [2 ** 20, 65_536].map((bytesMax) => ({ bytesMax, mebibytes: options.fill, flush }));
      const wanted = { brokers: [1], flush: flushOf(options), warmLoads: shapesOf("os").map(fetching) };
      return runRounds(options, command, wanted, (one, { flush, clusters }) =>
        inSequence(shapesOf(flush), (shape) => measureFetch(one, clusters, shape)),
      );
    });
  withFlush(bench.command("end-to-end"), "os,durable")
    .description("latency from producer to consumer at a fixed rate")
    .option("--replicas <n,...>", replicasText, "1,3")
    .option("--partitions <n>", "number of partitions", count, 6)
    .option("--rate <n>", "records per second; both systems must be able to sustain it", count, 250)
    .action((options: Options<{ replicas: string; partitions: number; rate: number }>, command: Command) => {
      const wanted = { brokers: replicasOf(options.replicas), flush: flushOf(options) };
      return runRounds(options, command, wanted, (one, { flush, clusters, brokers: replicas }) =>
        measureEndToEnd(one, clusters, { partitions: options.partitions, replicas, flush }, options.rate),
      );
    });
  withFlush(bench.command("many"), "os,durable")
    .description("time to create many partitions and write one record to each")
    .option("--partitions <n>", "number of partitions", count, 1_000)
    .action((options: Options<{ partitions: number }>, command: Command) =>
      runRounds(options, command, { brokers: [3], flush: flushOf(options) }, (one, { flush, clusters }) =>
        measureMany(one, clusters, { partitions: options.partitions, replicas: 3, flush }),
      ),
    );
  withFlush(bench.command("idle"), "durable")
    .description("CPU use of three idle brokers (--seconds defaults to 20)")
    .option("--partitions <n,...>", "partition counts to measure", numbers(0), [0, 100, 1_000])
    .option("--settle <n>", "seconds to wait before measuring (10; with --quick 2)", wholeNumber(0))
    .action((options: Options<{ partitions: number[]; settle?: number }>, command: Command) => {
      const { quick, partitions, settle = quick ? 2 : 10, seconds = quick ? 2 : 20 } = options;
      const wanted = { brokers: [3], flush: flushOf(options) };
      return runRounds({ ...options, seconds }, command, wanted, (one, { flush, clusters }) =>
        measureIdle(one, clusters, { partitions, settleMs: settle * 1_000, flush }),
      );
    });
  withFlush(bench.command("transactions"), "os,durable")
    .description("cost of transactions for producers and read-committed consumers")
    .option("--cases <name,...>", `any of ${transactionCases.join(", ")} (all)`)
    .option("--partitions <n>", "partitions that each transaction writes to", count, 6)
    .option("--interval <ms>", "commit interval", count, 100)
    .option("--records <n>", "records per small transaction", count, 100)
    .option("--fill <mib>", "size of the topic that is read (64; with --quick 8)", count)
    .action(benchTransactions);
  withFlush(bench.command("security"), "os")
    .description("cost of TLS, of many ACLs, and of many logins at once")
    .option("--cases <name,...>", `any of ${securityCases.join(", ")} (all)`)
    .option("--batches <size,...>", `for tls: any of ${batchNames.join(", ")} (all)`)
    .option("--acls <n>", "for acls: the number of ACLs", count, 10_000)
    .option("--clients <n>", "for reconnect: the number of clients", count, 1_000)
    .action(benchSecurity);
}

function benchTransactions(
  options: Options<{ cases?: string; partitions: number; interval: number; records: number; fill?: number }>,
  command: Command,
): Promise<void> {
  const { quick, partitions, interval, records, fill = quick ? 8 : 64 } = options;
  const cases = chosen(options.cases, transactionCases, "--cases");
  const shape = { partitions, commitEveryMs: interval, recordsPerTransaction: records, mebibytes: fill };
  const warmLoads = cases.map((name) => warmingFor(name, { ...shape, flush: "os" }));
  const wanted = { brokers: [3], flush: flushOf(options), warmLoads };
  return runRounds(options, command, wanted, (bench, { flush, clusters }) =>
    inSequence(cases, (name) => measureTransactions(bench, clusters, name, { ...shape, flush })),
  );
}

const securityCases = ["tls", "acls", "reconnect"] as const;

function benchSecurity(
  options: Options<{ cases?: string; batches?: string; acls: number; clients: number }>,
  command: Command,
): Promise<void> {
  if (options.against !== undefined) {
    throw new UsageError("bench security configures its own clusters, so use --kafka instead of --against");
  }
  const cases = chosen(options.cases, securityCases, "--cases");
  const shape = { batches: chosen(options.batches, batchNames, "--batches"), flush: flushOf(options) };
  return runBench(options, command, async (bench, systems) => {
    using tls = await createTlsFiles(options.data);
    return await inSequence(cases, (name) => {
      if (name === "tls") return measureTls(bench, systems, { ...shape, tls });
      if (name === "acls") return measureAcls(bench, systems, options.acls);
      return measureReconnect(bench, systems, { tls, clients: options.clients });
    });
  });
}
