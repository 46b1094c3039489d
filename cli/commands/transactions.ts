// adapter: `ottla transactions list | describe | producers`: who writes in transactions, and what is open.
// The other subcommands are in transactions-abort.ts.
import type { Command } from "commander";
import type { TransactionDescription, TransactionState } from "../../client/index.ts";
import { listPartitions } from "../../client/operations/reset/look-up.ts";
import type { TopicPartitions } from "../../client/operations/reset/plan.ts";
import { parseTopicPartitions } from "../groups/group-arguments.ts";
import { print, printJson, progress } from "../output/print.ts";
import { type ConnectionFlags, duration, oneOf, withAdmin, withCluster } from "./options.ts";
import {
  openMsOf,
  openStates,
  producerTable,
  transactionTable,
  transactionText,
} from "./transaction-tables.ts";
import { addAbortCommands, describeAll } from "./transactions-abort.ts";

const stateNames: readonly TransactionState[] = [
  "Ongoing",
  "PrepareCommit",
  "PrepareAbort",
  "CompleteCommit",
  "CompleteAbort",
  "Empty",
];

export function addTransactionCommands(program: Command): void {
  const transactions = program
    .command("transactions")
    .description("transactions of producers: what is open, and what hangs");
  withCluster(transactions.command("list"))
    .description("the transactional ids, with their open transactions")
    .option("--state <state>", "those in this state only; may be repeated", oneOf(stateNames))
    .option("--open-for <duration>", "only transactions that are open for longer (90s, 1h30m)", duration)
    .action(list);
  withCluster(transactions.command("describe"))
    .argument("<id...>", "transactional ids")
    .description("state, producer, timeout and partitions")
    .action(describe);
  withCluster(transactions.command("producers"))
    .argument("<topic[:p,p]...>", "a topic, or some of its partitions", parseTopicPartitions)
    .description("the producers that have lately written to partitions, and where their transactions begin")
    .action(producers);
  addAbortCommands(transactions);
}

interface ListOptions extends ConnectionFlags {
  state?: TransactionState[];
  openFor?: number;
}

async function list(options: ListOptions): Promise<void> {
  const { state, openFor } = options;
  await withAdmin(options, async (admin) => {
    const states = state ?? (openFor === undefined ? undefined : openStates);
    const listed = await admin.listTransactions(states === undefined ? {} : { states });
    const ids = listed.map(({ transactionalId }) => transactionalId);
    const nowMs = Date.now();
    const isWanted = (one: TransactionDescription): boolean =>
      openFor === undefined || (openMsOf(one, nowMs) ?? -1) > openFor;
    // An id can expire after it was listed.
    const described = (await admin.describeTransactions(ids, { skipMissing: true })).filter(isWanted);
    if (options.json) return printJson(described);
    if (described.length === 0) progress("there are no such transactions");
    print(transactionTable(described, nowMs));
  });
}

async function describe(ids: string[], options: ConnectionFlags): Promise<void> {
  await withAdmin(options, async (admin) => {
    const described = await describeAll(admin, ids);
    if (options.json) return printJson(described);
    print(described.map((one) => transactionText(one, Date.now())).join("\n\n"));
  });
}

async function producers(topics: TopicPartitions[], options: ConnectionFlags): Promise<void> {
  await withAdmin(options, async (admin) => {
    const described = await admin.describeProducers(await listPartitions(admin, topics));
    if (options.json) return printJson(described);
    if (described.every((one) => one.producers.length === 0))
      progress("no producer has written there lately");
    print(producerTable(described, Date.now()));
  });
}
