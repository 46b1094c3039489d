// `ottla transactions hanging | abort`: transactions that block read_committed consumers.
// `abort` only shows its plan unless --execute is given.
import type { Command } from "commander";
import type {
  Admin,
  HangingQuery,
  HangingTransaction,
  TransactionDescription,
} from "../../../client/index.ts";
import { listPartitions } from "../../operations/reset/look-up.ts";
import type { TopicPartitions } from "../../operations/reset/plan.ts";
import { isAbortable } from "../../operations/transactions/open.ts";
import { parseTopicPartitions } from "../groups/group-arguments.ts";
import type { QuickLook } from "../incident/quick-look.ts";
import {
  adminAction,
  type ConnectionFlags,
  duration,
  type ExecuteOptions,
  isExecuted,
  notExecuted,
  wholeNumber,
  withAdmin,
  withCluster,
  withExecute,
} from "../options/options.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson, progress } from "../output/print.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { hangingTable, transactionTable } from "./tables.ts";

interface Search {
  topic?: TopicPartitions[];
  idleFor?: number;
}

interface AbortOptions extends ExecuteOptions, Search {
  hanging?: boolean;
  startOffset?: number;
}

export function addAbortCommands(transactions: Command): void {
  withSearch(withCluster(transactions.command("hanging")))
    .description("find open transactions that no coordinator will end, which block read_committed consumers")
    .action(adminAction(hanging, partialHanging));
  withSearch(withExecute(transactions.command("abort")))
    .argument("[id...]", "transactional ids; their current producers are fenced")
    .description("abort open or hanging transactions to unblock consumers")
    .option("--hanging", "abort the transactions that `ottla transactions hanging` finds")
    .option("--start-offset <offset>", "only the hanging transaction that starts there", wholeNumber(0))
    .action(abort);
}

function withSearch(command: Command): Command {
  return command
    .option("--topic <topic[:p,p]>", "only in this topic; may be repeated", parseTopicPartitions)
    .option(
      "--idle-for <duration>",
      "only transactions idle for this long (default: 15m, the maximum timeout)",
      duration,
    );
}

async function hanging(admin: Admin, options: ConnectionFlags & Search): Promise<void> {
  const found = await search(admin, options);
  const doubt = found.length > 0 ? await doubtAbout(admin, options) : null;
  if (doubt !== null) progress(`warning: ${doubt}`);
  if (options.json) return printJson(found);
  if (found.length === 0) return progress("no hanging transactions");
  print(hangingTable(found, Date.now()));
  progress(`to abort them: ${ottlaCommand("transactions abort --hanging --execute")}`);
}

/** Without all coordinators, no transaction can be shown to hang. */
async function partialHanging(
  look: QuickLook,
  { topic, idleFor }: ConnectionFlags & Search,
): Promise<string> {
  const idle = idleFor === undefined ? {} : { idleForMs: idleFor };
  const found = await look.byLeader(topic ? await listPartitions(look.admin, topic) : null, (partitions) =>
    look.admin.findHangingTransactions({ partitions, ...idle }),
  );
  return found.length === 0
    ? "no hanging transactions in the available partitions"
    : hangingTable(found, Date.now());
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
  if (ids.length > 0 === isOfHanging) throw new UsageError("specify either transactional ids or --hanging");
  if (!isOfHanging && (options.topic !== undefined || options.idleFor !== undefined))
    throw new UsageError("--topic and --idle-for require --hanging; an id is aborted in all its partitions");
  const partitions = options.topic?.length === 1 ? options.topic[0]!.partitions : null;
  if (options.startOffset !== undefined && partitions?.length !== 1)
    throw new UsageError("--start-offset requires --hanging and one partition, such as --topic orders:0");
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
  const open = described.filter(isAbortable);
  if (executed && open.length > 0)
    await admin.fenceProducers(open.map(({ transactionalId }) => transactionalId));
  if (json) return printJson({ executed, transactions: open });
  print(transactionTable(described, Date.now()));
  if (open.length === 0) progress("no transaction is open: there is nothing to abort");
  else progress(executed ? "aborted; the producers that had them open are fenced" : notExecuted);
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

/** A hidden transaction looks like a hanging one, until its coordinator would have timed it out. */
async function doubtAbout(admin: Admin, { idleFor }: Search): Promise<string | null> {
  const { longestTimeoutMs } = await import("../../../client/admin/open-transactions.ts");
  const { seesAllTransactions } = await import("../../operations/access/visibility.ts");
  if ((idleFor ?? longestTimeoutMs) >= longestTimeoutMs || (await seesAllTransactions(admin))) return null;
  return (
    "cannot check whether these transactions are still running, and aborting one that is would lose " +
    "part of it. Allow this login describe on transactional-id:*, or leave out --idle-for"
  );
}

async function abortHanging(admin: Admin, options: AbortOptions, executed: boolean): Promise<void> {
  const { startOffset } = options;
  const all = await search(admin, options);
  const found = all.filter((one) => startOffset === undefined || one.startOffset === startOffset);
  const doubt = found.length > 0 ? await doubtAbout(admin, options) : null;
  if (doubt !== null) throw new ClusterFailure(doubt);
  if (executed) for (const one of found) await admin.abortTransaction(one);
  if (options.json) return printJson({ executed, transactions: found });
  if (found.length === 0) return progress("no hanging transactions");
  print(hangingTable(found, Date.now()));
  progress(executed ? "aborted" : notExecuted);
}
