// `ottla group redrive` and `migrate-redrives`, and the count of dead letters in `ottla group describe`.
import type { Command } from "commander";
import { onStopSignal } from "../../../base/real/stop-signals.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import type { Admin, GroupLag } from "../../../client/index.ts";
import { redriveTopicOf, sharedRedriveTopic } from "../../../proto/security/redrive-names.ts";
import type { ClusterAccess, LetterCount } from "../../operations/dead-letters/backlog.ts";
import { connectionOf } from "../options/connection.ts";
import {
  adminAction,
  type ConnectionFlags,
  type ExecuteOptions,
  isExecuted,
  notExecuted,
  repeated,
  wholeNumber,
  withExecute,
} from "../options/options.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure } from "../usage-error.ts";
import { groupName } from "./group-arguments.ts";

interface RedriveFlags extends ExecuteOptions {
  from?: string[];
  to?: string;
  limit?: number;
  force?: boolean;
}

export function addGroupRedriveCommand(group: Command): void {
  withExecute(group.command("redrive"))
    .argument("<group>", "the consumer group or share group in which the records failed", groupName)
    .description("send a group's dead letters back, so that it handles them again")
    .option(
      "--from <topic>",
      "a dead-letter topic; may be repeated (default: TOPIC-dlq and the group's setting)",
      repeated,
    )
    .option("--to <topic>", "send them here, such as to a retry topic, where other groups skip them")
    .option("--limit <n>", "send at most this many from each dead-letter topic", wholeNumber(0))
    .option(
      "--force",
      "send them even if other groups get them too, the topic is compacted, or that cannot be checked",
    )
    .action(adminAction(sendBack));
  withExecute(group.command("migrate-redrives"))
    .description(
      "move the redrive progress of release 0.5 to each group's own topic, which its role can read",
    )
    .action(adminAction(migrate));
}

/** The client is loaded on demand, because `ottla start` should not load it. */
async function accessOf(admin: Admin, flags: ConnectionFlags): Promise<ClusterAccess> {
  const { realClientEnv } = await import("../../../base/real/client-env.ts");
  return { env: realClientEnv(), connection: connectionOf(flags), admin };
}

async function sendBack(admin: Admin, groupId: string, flags: RedriveFlags): Promise<void> {
  const { redrive } = await import("../../operations/dead-letters/redrive.ts");
  const execute = isExecuted(flags);
  const stop = new AbortController();
  const interrupt = (): void => {
    progress("stopping after the current step; a second Ctrl-C ends it at once");
    stop.abort(new Error("interrupted; run this again to continue"));
  };
  // A dry run has no progress to store, so Ctrl-C ends it at once.
  const release = execute ? onStopSignal(interrupt) : null;
  const onWarning = (text: string): void => progress(`warning: ${visible(text)}`);
  const options = { ...flags, groupId, execute, signal: stop.signal, onWarning };
  const topics = await redrive(await accessOf(admin, flags), options).finally(release);
  const rows = topics.map((one) => [one.from, one.to.join(", ") || null, one.letters, one.sent, one.lost]);
  if (flags.json) printJson({ group: groupId, executed: execute, topics });
  else print(table(["from", "to", "letters", "sent", "lost"], rows));
  const problems = topics.flatMap(({ from, problems }) =>
    problems.map((text) => visible(`${from}: ${text}`)),
  );
  if (topics.some(({ lost }) => lost > 0))
    problems.push("some records are lost; set errors.deadletterqueue.copy.record.enable=true to keep copies");
  if (!execute) progress(notExecuted);
  if (problems.length > 0) throw new ClusterFailure(problems.join("\nottla: "));
}

async function migrate(admin: Admin, flags: ExecuteOptions): Promise<void> {
  const { migrateProgress } = await import("../../operations/dead-letters/migrate.ts");
  const execute = isExecuted(flags);
  const onMoved = (groupId: string): void => progress(`copied the progress of ${visible(groupId)}`);
  const groups = await migrateProgress(await accessOf(admin, flags), { execute, onMoved });
  if (flags.json) printJson({ executed: execute, groups: groups ?? [] });
  else if (groups === null) print("there is nothing to migrate");
  else if (execute) print(`deleted ${sharedRedriveTopic}`);
  else
    print(
      visible(
        `would copy the progress of ${groups.join(", ") || "no group"}, and delete ${sharedRedriveTopic}`,
      ),
    );
  if (groups === null) return;
  const { aclsIfAny } = await import("../../operations/access/access-calls.ts");
  const acls = await aclsIfAny(admin, { resourceType: "TOPIC", resourceName: sharedRedriveTopic }).catch(
    () => null,
  );
  for (const { principal, operation, permission } of acls ?? []) {
    if (operation !== "WRITE" || permission !== "ALLOW") continue;
    const remove = ottlaCommand(
      `acl remove ${typedCommand([principal])} create,read,write topic:${sharedRedriveTopic}`,
    );
    progress(visible(`note: ${principal} needs a role to keep redriving. Also run ${remove}`));
  }
  // Until then, the target's copy may be its only record of the progress.
  const when = `once it has copied the topics ${redriveTopicOf("")}*`;
  progress(`note: a mirror will report ${sharedRedriveTopic} as failed. Delete its copy ${when}`);
  if (!execute) progress(notExecuted);
}

export async function deadLettersOf(
  admin: Admin,
  flags: ConnectionFlags,
  lag: GroupLag,
): Promise<LetterCount[]> {
  const { countDeadLetters } = await import("../../operations/dead-letters/backlog.ts");
  const topics = [...new Set(lag.partitions.map(({ topic }) => topic))];
  const owner = { groupId: lag.groupId, isShare: lag.delivery !== undefined, topics };
  return await countDeadLetters(await accessOf(admin, flags), owner);
}

export function deadLetterLine(groupId: string, { topic, count, isPartial, problem }: LetterCount): string {
  const amount = problem === null ? `${isPartial ? "at least " : ""}${count}` : `unknown (${problem})`;
  const remedy = count
    ? `; to send them back: ${ottlaCommand(`group redrive ${typedCommand([groupId])}`)}`
    : "";
  return visible(`dead letters in ${topic}: ${amount}${remedy}`);
}
