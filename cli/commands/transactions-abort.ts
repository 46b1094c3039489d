// adapter: `ottla transactions hanging | abort`: transactions that keep readers of committed records waiting.
// `abort` only says what it would do unless --execute is given.
import type { Command } from "commander";
import type { Admin, HangingQuery, HangingTransaction, TransactionDescription } from "../../client/index.ts";
import { listPartitions } from "../../client/operations/reset/look-up.ts";
import type { TopicPartitions } from "../../client/operations/reset/plan.ts";
import { parseTopicPartitions } from "../groups/group-arguments.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson, progress } from "../output/print.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import {
  type ConnectionFlags,
  duration,
  type ExecuteOptions,
  isExecuted,
  notExecuted,
  withAdmin,
  withCluster,
  withExecute,
} from "./options.ts";
import { hangingTable, transactionTable } from "./transaction-tables.ts";

interface Search {
  topic?: TopicPartitions[];
  idleFor?: number;
}

interface HangingOptions extends ConnectionFlags, Search {}

interface AbortOptions extends ExecuteOptions, Search {
  hanging?: boolean;
}

export function addAbortCommands(transactions: Command): void {
  withSearch(withCluster(transactions.command("hanging")))
    .description("open transactions that nobody will end: readers of committed records wait there for ever")
    .action(hanging);
  withSearch(withExecute(transactions.command("abort")))
    .argument("[id...]", "transactional ids; their producers cannot go on, new ones can")
    .description("abort what a producer has left open, or what hangs, so that readers go on")
    .option("--hanging", "what `ottla transactions hanging` finds")
    .action(abort);
}

function withSearch(command: Command): Command {
  return command
    .option("--topic <topic[:p,p]>", "only in this topic; may be repeated", parseTopicPartitions)
    .option(
      "--idle-for <duration>",
      "only without a record for so long (default: 15m, the longest timeout)",
      duration,
    );
}

async function hanging(options: HangingOptions): Promise<void> {
  await withAdmin(options, async (admin) => {
    const found = await search(admin, options);
    if (options.json) return printJson(found);
    if (found.length === 0) return progress("no transaction hangs");
    print(hangingTable(found, Date.now()));
    progress(`to end them: ${ottlaCommand("transactions abort --hanging --execute")}`);
  });
}

async function search(admin: Admin, { topic, idleFor }: Search): Promise<HangingTransaction[]> {
  const query: HangingQuery = {
    ...(topic === undefined ? {} : { partitions: await listPartitions(admin, topic) }),
    ...(idleFor === undefined ? {} : { idleForMs: idleFor }),
  };
  return await admin.findHangingTransactions(query);
}

async function abort(ids: string[], options: AbortOptions): Promise<void> {
  const isOfHanging = options.hanging === true;
  if (ids.length > 0 === isOfHanging)
    throw new UsageError("say which: transactional ids, or --hanging for those that nobody will end");
  if (!isOfHanging && (options.topic !== undefined || options.idleFor !== undefined))
    throw new UsageError("--topic and --idle-for go with --hanging; an id is aborted in all its partitions");
  const executed = isExecuted(options);
  await withAdmin(options, async (admin) => {
    if (isOfHanging) await abortHanging(admin, options, executed);
    else await abortIds(admin, ids, options, executed);
  });
}

async function abortIds(
  admin: Admin,
  ids: readonly string[],
  { json }: AbortOptions,
  executed: boolean,
): Promise<void> {
  const described = await describeAll(admin, ids);
  // A producer that has nothing open can go on, and one whose outcome is decided cannot change it.
  const open = described.filter(({ state }) => state === "Ongoing");
  if (executed && open.length > 0)
    await admin.fenceProducers(open.map(({ transactionalId }) => transactionalId));
  if (json) return printJson({ executed, transactions: open });
  print(transactionTable(described, Date.now()));
  if (open.length === 0) progress("no transaction is open: there is nothing to abort");
  else progress(executed ? "aborted; the producers that had them open cannot go on" : notExecuted);
}

/** Rejects with ClusterFailure for ids that do not exist. */
export async function describeAll(admin: Admin, ids: readonly string[]): Promise<TransactionDescription[]> {
  const described = await admin.describeTransactions(ids, { skipMissing: true });
  const known = new Set(described.map(({ transactionalId }) => transactionalId));
  const missing = ids.filter((id) => !known.has(id));
  if (missing.length === 0) return described;
  const what = missing.length === 1 ? "no transaction with this id" : "no transactions with these ids";
  throw new ClusterFailure(`${what}: ${missing.join(", ")}`);
}

async function abortHanging(admin: Admin, options: AbortOptions, executed: boolean): Promise<void> {
  const found = await search(admin, options);
  if (executed) for (const one of found) await admin.abortTransaction(one);
  if (options.json) return printJson({ executed, transactions: found });
  if (found.length === 0) return progress("no transaction hangs");
  print(hangingTable(found, Date.now()));
  progress(executed ? "aborted" : notExecuted);
}
