// adapter: `ottla bench transactions`: what transactions cost writers and readers.
import type { Command } from "commander";
import type { BenchRow } from "../../bench/measure/row.ts";
import {
  measureTransactions,
  type TransactionCase,
  type TransactionShape,
  transactionCases,
  warmingFor,
} from "../../bench/transactions.ts";
import { wholeNumber } from "../options/options.ts";
import { type BenchCommandOptions, chosen, policies, runRounds, withFlush } from "./run.ts";

interface TransactionsOptions extends BenchCommandOptions {
  cases?: string;
  flush: string;
  partitions: number;
  interval: number;
  records: number;
  fill?: number;
}

export function addTransactionsCommand(bench: Command): void {
  const count = wholeNumber(1);
  withFlush(bench.command("transactions"), "os,durable")
    .description("cost of transactions for producers and read-committed consumers")
    .option("--cases <name,...>", `any of ${transactionCases.join(", ")} (all)`)
    .option("--partitions <n>", "partitions that each transaction writes to", count, 6)
    .option("--interval <ms>", "commit interval", count, 100)
    .option("--records <n>", "records per small transaction", count, 100)
    .option("--fill <mib>", "size of the topic that is read (64; with --quick 8)", count)
    .action(benchTransactions);
}

function benchTransactions(options: TransactionsOptions, command: Command): Promise<void> {
  const { quick = false, partitions, interval, records, fill = quick ? 8 : 64 } = options;
  const cases: TransactionCase[] = chosen(options.cases, transactionCases, "--cases");
  const shapeOf = (flush: string): TransactionShape => ({
    partitions,
    flush,
    commitEveryMs: interval,
    recordsPerTransaction: records,
    mebibytes: fill,
  });
  const warmLoads = cases.map((name) => warmingFor(name, shapeOf("os")));
  const wanted = { brokers: [3], flush: chosen(options.flush, policies, "--flush"), warmLoads };
  return runRounds(options, command, wanted, async (bench, { flush, clusters }) => {
    const rows: BenchRow[] = [];
    for (const name of cases) {
      rows.push(...(await measureTransactions(bench, clusters, name, shapeOf(flush))));
    }
    return rows;
  });
}
