// The flags with which `ottla mirror` names its source and selects what to copy.
import { readFileSync } from "node:fs";
import { type Command, InvalidArgumentError } from "commander";
import { messageOf } from "../../../base/message-of.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { whyNotCopied } from "../../../services/config/topic-settings.ts";
import { fillVariables } from "../../../services/config/variables.ts";
import { connectEnd, type MirrorEnds } from "../../operations/mirror/ends.ts";
import { matcher, type Selection } from "../../operations/mirror/selection.ts";
import { connectionOf } from "../options/connection.ts";
import { type ConnectionFlags, reachCluster, wholeNumber } from "../options/options.ts";
import { readCommandConfig } from "../options/security-flags.ts";
import { waitForBootstrap } from "../options/wait-for-cluster.ts";
import { UsageError } from "../usage-error.ts";

export interface SourceFlags extends ConnectionFlags {
  from: string;
  fromConfig?: string;
}

export type SelectionFlags = SourceFlags & Partial<Selection>;

/** The selection is stored in the target's metadata. */
const selectionLengthMax = 16_000;

export function withSource(command: Command): Command {
  return command
    .requiredOption("--from <host:port,...>", "brokers of the source cluster; --bootstrap names the target")
    .option("--from-config <file>", "a client.properties file with the source's TLS and login");
}

/** Collects a repeatable list. A comma within braces belongs to a regular expression. */
export function patterns(text: string, before: readonly string[] = []): string[] {
  const added = text.split(/,(?![^{]*\})/).map((one) => one.trim());
  if (added.includes("")) throw new InvalidArgumentError("A name is empty.");
  try {
    matcher(added);
  } catch {
    throw new InvalidArgumentError("Give names or regular expressions, such as 'orders,shop-.*'.");
  }
  return [...before, ...added];
}

export function withSelection(command: Command): Command {
  return withSource(command)
    .option(
      "--topics <patterns>",
      "names or regular expressions of the topics to copy (default: all)",
      patterns,
    )
    .option("--exclude-topics <patterns>", "topics to leave out", patterns)
    .option("--groups <patterns>", "groups whose offsets and ACLs are copied (default: all)", patterns)
    .option("--exclude-groups <patterns>", "groups to leave out", patterns)
    .option(
      "--transactional-ids <patterns>",
      "transactional ids whose ACLs are copied (default: all)",
      patterns,
    )
    .option("--exclude-settings <patterns>", "topic and group settings to leave out", patterns)
    .option("--no-acls", "do not copy ACLs")
    .option(
      "--replication-factor <n>",
      "replicas of new topics (default: the target's default)",
      wholeNumber(1, 32_767),
    );
}

export function selectionOf(flags: SelectionFlags): Selection {
  const { topics = [], excludeTopics = [], groups = [], excludeGroups = [], excludeSettings = [] } = flags;
  const { transactionalIds = [], acls = true, replicationFactor = -1 } = flags;
  const selection = {
    topics,
    excludeTopics,
    groups,
    excludeGroups,
    transactionalIds,
    excludeSettings,
    acls,
    replicationFactor,
  };
  if (JSON.stringify(selection).length > selectionLengthMax)
    throw new UsageError(
      `the lists of names have over ${selectionLengthMax} characters; use regular expressions`,
    );
  return selection;
}

const env = realClientEnv({ logLevel: "error" });

export async function withTarget<T>(
  flags: ConnectionFlags,
  work: (target: AdminCalls) => Promise<T>,
): Promise<T> {
  await reachCluster(flags);
  const target = connectEnd(env, connectionOf(flags));
  return await work(target).finally(() => target.cluster.close());
}

/** The source never gets the target's login, which may come from the environment. */
export async function withEnds<T>(flags: SourceFlags, work: (ends: MirrorEnds) => Promise<T>): Promise<T> {
  const { from, fromConfig, wait } = flags;
  const readFile = (path: string): string => readFileSync(path, "utf8");
  const fill = (text: string): string =>
    fillVariables(text, { classes: new Map(), environment: process.env, readFile });
  const connection = {
    ...(fromConfig && readCommandConfig("--from-config", fromConfig, fill)),
    bootstrap: from,
  };
  await waitForBootstrap(env, connection, wait === undefined ? undefined : wait * 1_000).catch((error) => {
    // The usual remedies name the flags of the target.
    const [reason] = messageOf(error).split(/\.? (?:What to do:|\w+ --command-config)/);
    throw new Error(
      `the source: ${reason}. What to do: check --from, and the TLS and login in --from-config. ` +
        "If it is only down for now, add --wait SECONDS.",
    );
  });
  const source = connectEnd(env, connection);
  const withBoth = (target: AdminCalls): Promise<T> =>
    work({ env, source, target, whyNotSetting: whyNotCopied });
  return await withTarget(flags, withBoth).finally(() => source.cluster.close());
}
