// `ottla transactions list | describe | producers`: transactional producers and their open
// transactions. The other subcommands are in abort.ts.
import type { Command } from "commander";
import type { Admin, TransactionDescription, TransactionState } from "../../../client/index.ts";
import { listPartitions } from "../../operations/reset/look-up.ts";
import type { TopicPartitions } from "../../operations/reset/plan.ts";
import { openMsOf, openStates } from "../../operations/transactions/open.ts";
import { parseTopicPartitions } from "../groups/group-arguments.ts";
import { adminAction, type ConnectionFlags, duration, oneOf, withCluster } from "../options/options.ts";
import { print, printJson, progress } from "../output/print.ts";
import { addAbortCommands, describeAll } from "./abort.ts";
import { producerTable, transactionTable, transactionText } from "./tables.ts";

const stateNames: readonly TransactionState[] = [
  "Ongoing",
  "PrepareCommit",
  "PrepareAbort",
  "CompleteCommit",
  "CompleteAbort",
  "Empty",
];

export function addTransactionCommands(program: Command): void {
  const transactions = program.command("transactions").description("inspect and abort transactions");
  withCluster(transactions.command("list"))
    .description("list transactional ids and their open transactions")
    .option("--state <state>", "only transactions in this state; may be repeated", oneOf(stateNames))
    .option(
      "--open-for <duration>",
      "only transactions that have been open for longer than this (90s, 1h30m)",
      duration,
    )
    .action(adminAction(list));
  withCluster(transactions.command("describe"))
    .argument("<id...>", "transactional ids")
    .description("show the state, producer, timeout and partitions")
    .action(adminAction(describe));
  withCluster(transactions.command("producers"))
    .argument("<topic[:p,p]...>", "a topic, or some of its partitions", parseTopicPartitions)
    .description("show the active producers of partitions, and where their open transactions start")
    .action(adminAction(producers));
  addAbortCommands(transactions);
}

interface ListOptions extends ConnectionFlags {
  state?: TransactionState[];
  openFor?: number;
}

async function list(admin: Admin, options: ListOptions): Promise<void> {
  const { state, openFor } = options;
  const states = state ?? (openFor === undefined ? undefined : openStates);
  const listed = await admin.listTransactions(states === undefined ? {} : { states });
  const ids = listed.map(({ transactionalId }) => transactionalId);
  const nowMs = Date.now();
  const isWanted = (one: TransactionDescription): boolean =>
    openFor === undefined || (openMsOf(one, nowMs) ?? -1) > openFor;
  // An id can expire after it was listed.
  const described = (await admin.describeTransactions(ids, { skipMissing: true })).filter(isWanted);
  if (options.json) return printJson(described);
  if (described.length === 0) progress("no transactions found");
  print(transactionTable(described, nowMs));
}

async function describe(admin: Admin, ids: string[], options: ConnectionFlags): Promise<void> {
  const described = await describeAll(admin, ids);
  if (options.json) return printJson(described);
  print(described.map((one) => transactionText(one, Date.now())).join("\n\n"));
}

async function producers(admin: Admin, topics: TopicPartitions[], options: ConnectionFlags): Promise<void> {
  const described = await admin.describeProducers(await listPartitions(admin, topics));
  if (options.json) return printJson(described);
  if (described.every((one) => one.producers.length === 0)) progress("no active producers");
  print(producerTable(described, Date.now()));
}
