// `ottla transactions list | describe | producers`: transactional producers and their open
// transactions. The other subcommands are in abort.ts.
import type { Command } from "commander";
import type { Admin, TransactionDescription, TransactionState } from "../../../client/index.ts";
import { listPartitions } from "../../operations/reset/look-up.ts";
import type { TopicPartitions } from "../../operations/reset/plan.ts";
import { openMsOf, openStates } from "../../operations/transactions/open.ts";
import { parseTopicPartitions } from "../groups/group-arguments.ts";
import type { QuickLook } from "../incident/quick-look.ts";
import { adminAction, type ConnectionFlags, duration, oneOf, withCluster } from "../options/options.ts";
import { warnOfMissingCoordinators } from "../output/gaps.ts";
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
    .action(adminAction(list, partialList));
  withCluster(transactions.command("describe"))
    .argument("<id...>", "transactional ids")
    .description("show the state, producer, timeout and partitions")
    .action(adminAction(describe, partialDescribe));
  withCluster(transactions.command("producers"))
    .argument("<topic[:p,p]...>", "a topic, or some of its partitions", parseTopicPartitions)
    .description("show the active producers of partitions, and where their open transactions start")
    .action(adminAction(producers, partialProducers));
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
  // An id can expire after it was listed.
  const all = await admin.describeTransactions(ids, { skipMissing: true });
  const described = all.filter((one) => isOpenFor(one, openFor, nowMs));
  await warnOfMissingCoordinators(admin, "transactions");
  if (options.json) return printJson(described);
  if (described.length === 0) progress("no transactions found");
  print(transactionTable(described, nowMs));
}

function isOpenFor(one: TransactionDescription, ms: number | undefined, nowMs: number): boolean {
  return ms === undefined || (openMsOf(one, nowMs) ?? -1) > ms;
}

async function partialList(look: QuickLook, { state, openFor }: ListOptions): Promise<string> {
  const all = await look.transactions();
  const nowMs = Date.now();
  const wanted = all.filter((one) => (state?.includes(one.state) ?? true) && isOpenFor(one, openFor, nowMs));
  return transactionTable(wanted, nowMs);
}

async function partialDescribe(look: QuickLook, ids: string[]): Promise<string> {
  const found = await look.each(
    ids,
    (id) => `transaction ${id}`,
    (id) => look.admin.describeTransactions([id], { skipMissing: true }),
  );
  return found.map((one) => transactionText(one, Date.now())).join("\n\n");
}

async function partialProducers(look: QuickLook, topics: TopicPartitions[]): Promise<string> {
  const partitions = await listPartitions(look.admin, topics);
  const found = await look.byLeader(partitions, (led) => look.admin.describeProducers(led));
  return producerTable(found, Date.now());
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
