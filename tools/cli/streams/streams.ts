// `ottla streams describe | top | skip | adopt | reset`: inspects, repairs and resets Streams applications.
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { pause } from "../../../base/real/pause.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import { untilAborted } from "../../../base/with-timeout.ts";
import type { Admin } from "../../../client/index.ts";
import type { ApplicationSummary } from "../../../streams/inspect/application.ts";
import type { KeptTopic } from "../../../streams/inspect/reset.ts";
import { partialLag } from "../groups/group-lag.ts";
import { timeIn } from "../groups/reset-target.ts";
import { StopRequest } from "../launch/end-signals.ts";
import { connectionArguments, connectionOf } from "../options/connection.ts";
import {
  adminAction,
  type ConnectionFlags,
  type ExecuteOptions,
  isExecuted,
  notExecuted,
  wholeNumber,
  withAdmin,
  withCluster,
  withExecute,
} from "../options/options.ts";
import { lagOrNull, lowerBound, warnOfUnknownLag } from "../output/gaps.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { jsonText, visible, visibleText } from "../output/visible.ts";
import { UsageError } from "../usage-error.ts";

export function addStreamsCommands(program: Command): void {
  const streams = program.command("streams").description("inspect and reset Streams applications");
  withCluster(streams.command("describe"))
    .argument("<application>", "the id that the program passes to `new Streams(...)`")
    .description("show the sub-topologies, operators, instances and tasks, with their lag")
    .action(adminAction(describe, (look, application) => partialLag(look, [application])));
  withCluster(streams.command("top"))
    .argument("<application>", "the application id")
    .description("show the rate and lag of each task until Ctrl-C")
    .option("--every <seconds>", "refresh interval in seconds", wholeNumber(1, 3_600), 2)
    .action(top);
  withExecute(streams.command("skip"))
    .argument("<application>", "the application id; stop all its instances first")
    .description("skip the next record of one partition, and keep the state and the stream times")
    .requiredOption("--topic <topic>", "the topic of the record")
    .requiredOption("--partition <n>", "the partition of the record", wholeNumber(0))
    .option("--offset <n>", "skip the record only if it has this offset", wholeNumber(0))
    .action(skip);
  withExecute(streams.command("adopt"))
    .argument("<application>", "the application id; stop all its instances first")
    .description("continue with the state in topics that were copied from another cluster")
    .action(adopt);
  withExecute(streams.command("reset"))
    .argument("<application>", "the application id; stop all its instances first")
    .description("start from scratch: delete the internal topics, the state and the committed offsets")
    .option("--state <dir>", "also delete the application's state in this `stateFolder`")
    .option(
      "--from-time <time>",
      "then read streams from this time (ISO 8601 or Unix ms), and tables in full",
    )
    .option(
      "--intermediate-topics <topics>",
      "skip the existing records of these comma-separated topics (default: those it writes and reads)",
    )
    .action(reset);
}

/** Streams is loaded on demand, because `ottla start` should not load the client. */
async function describeApplication(admin: Admin, application: string): Promise<ApplicationSummary> {
  const inspect = await import("../../../streams/inspect/application.ts");
  return await inspect.describeApplication(admin, application);
}

function withoutInstances({ state }: ApplicationSummary): string {
  return ["Empty", "Dead"].includes(state)
    ? "no instance is running"
    : "the group is rebalancing; its instances are listed once that is over";
}

function instanceTable({ instances }: ApplicationSummary): string {
  const rows = instances.map(({ instance, host, endpoint, tasks, stored }) => [
    instance,
    host,
    tasks,
    stored,
    endpoint,
  ]);
  return table(["instance", "host", "tasks", "on disk", "query address"], rows);
}

async function describe(admin: Admin, application: string, options: ConnectionFlags): Promise<void> {
  const found = await describeApplication(admin, application);
  warnOfUnknownLag(found.tasks.flatMap(({ unavailable = [] }) => unavailable));
  const tasks = found.tasks.map((one) => ({ ...one, lag: lagOrNull(one) }));
  if (options.json) return printJson({ ...found, tasks });
  const rows = found.tasks.map(({ task, topics, instance, committed, lag, unavailable }) => [
    task,
    topics.join(", "),
    instance,
    committed,
    unavailable ? lowerBound(lag) : lag,
  ]);
  const sections = [
    `application ${visible(application)}  ${found.state}`,
    ...(found.picture === null ? [] : [visibleText(found.picture.trimEnd())]),
    found.instances.length === 0 ? withoutInstances(found) : instanceTable(found),
    table(["task", "topics", "instance", "processed", "lag"], rows),
  ];
  print(sections.join("\n\n"));
}

interface TopOptions extends ConnectionFlags {
  every: number;
}

/** While no instance reports the topology, the same task name can stand for other topics. */
const keyOf = ({ task, topics }: Pick<ShownTask, "task" | "topics">): string => `${task} ${topics}`;

async function top(application: string, options: TopOptions): Promise<void> {
  using stop = new StopRequest();
  const repeat = async (admin: Admin): Promise<void> => {
    let before = new Map<string, number>();
    let beforeMs = performance.now();
    while (!stop.signal.aborted) {
      const found = await untilAborted(stop.signal, describeApplication(admin, application));
      if (found === undefined) return;
      const seconds = (performance.now() - beforeMs) / 1_000;
      const tasks = found.tasks.map((task) => {
        const last = before.get(keyOf(task));
        const perSecond = last === undefined ? null : Math.round((task.committed - last) / seconds);
        return { ...task, perSecond };
      });
      before = new Map(tasks.map((task) => [keyOf(task), task.committed]));
      beforeMs = performance.now();
      show(found, tasks, options.json === true);
      await pause(options.every * 1_000, stop.signal);
    }
  };
  await withAdmin(options, repeat, (look) => partialLag(look, [application]));
}

type ShownTask = ApplicationSummary["tasks"][number] & { readonly perSecond: number | null };

function show(
  { application, state, instances }: ApplicationSummary,
  tasks: readonly ShownTask[],
  isJson: boolean,
): void {
  const time = new Date().toISOString();
  const missing = tasks.flatMap(({ unavailable = [] }) => unavailable);
  warnOfUnknownLag(missing);
  if (isJson) {
    print(jsonText({ time, application, state, tasks }));
    return;
  }
  const sum = tasks.reduce((total, { perSecond }) => total + (perSecond ?? 0), 0);
  const lag = tasks.reduce((total, task) => total + task.lag, 0);
  const count =
    instances.length === 0 && state.endsWith("Rebalance") ? "" : `  ${instances.length} instances`;
  const title = `${time}  ${visible(application)}  ${state}${count}`;
  const rows = tasks.map(({ task, topics, instance, perSecond, lag: own, unavailable }) => [
    task,
    topics.join(", "),
    instance,
    perSecond,
    unavailable ? lowerBound(own) : own,
  ]);
  const shown = table(["task", "topics", "instance", "records/s", "lag"], rows);
  print(`${title}  ${sum} records/s  lag ${missing.length > 0 ? lowerBound(lag) : lag}\n${shown}\n`);
}

interface SkipOptions extends ExecuteOptions {
  topic: string;
  partition: number;
  offset?: number;
}

async function skip(application: string, options: SkipOptions): Promise<void> {
  const execute = isExecuted(options);
  const { topic, partition } = options;
  const { realClientEnv } = await import("../../../base/real/client-env.ts");
  const { planSkip, skipRecord } = await import("../../../streams/inspect/skip.ts");
  await withAdmin(options, async (admin) => {
    const access = { env: realClientEnv(), admin, connection: connectionOf(options) };
    const plan = await planSkip(access, { application, topic, partition, offset: options.offset ?? null });
    if (execute) await skipRecord(access, plan);
    const { offset, timestamp } = plan;
    if (options.json)
      return printJson({ application, topic, partition, offset, timestamp, executed: execute });
    const time = new Date(timestamp).toJSON();
    print(
      table(["topic", "partition", execute ? "skipped" : "skip", "time"], [[topic, partition, offset, time]]),
    );
    if (!execute) progress(notExecuted);
  });
}

async function adopt(application: string, options: ExecuteOptions): Promise<void> {
  const execute = isExecuted(options);
  const { realClientEnv } = await import("../../../base/real/client-env.ts");
  const { adoptTopics, planAdoption } = await import("../../../streams/inspect/adopt.ts");
  await withAdmin(options, async (admin) => {
    const access = { env: realClientEnv(), admin, connection: connectionOf(options) };
    const plan = await planAdoption(access, application);
    if (execute) await adoptTopics(access, plan);
    const { topics, warnings } = plan;
    if (options.json) return printJson({ application, topics, warnings, executed: execute });
    if (topics.length === 0) return print(`${visible(application)} has nothing to adopt`);
    const rows = topics.map((name) => [execute ? "adopted the topic" : "adopt the topic", name]);
    print(table(["what", "name"], rows));
    for (const warning of warnings) progress(warning);
    progress(execute ? "the next start restores the stores from their changelogs" : notExecuted);
  });
}

interface ResetOptions extends ExecuteOptions {
  state?: string;
  fromTime?: string;
  intermediateTopics?: string;
}

function startTimeOf({ fromTime }: ResetOptions): number | null {
  if (fromTime === undefined) return null;
  const fromMs = timeIn("--from-time", fromTime);
  if (fromMs <= Date.now()) return fromMs;
  throw new UsageError(`--from-time ${JSON.stringify(fromTime)} is in the future`);
}

async function reset(application: string, options: ResetOptions): Promise<void> {
  const execute = isExecuted(options);
  const fromMs = startTimeOf(options);
  const { realClientEnv } = await import("../../../base/real/client-env.ts");
  const { checkResetName, planApplicationReset, resetApplication, storesIn } = await import(
    "../../../streams/inspect/reset.ts"
  );
  checkResetName(application, options.state !== undefined);
  const folder = options.state === undefined ? null : join(options.state, application);
  const readStores = async (): Promise<string[]> => {
    if (folder === null || !existsSync(folder)) return [];
    const { levelDisks } = await import("../../../streams/state/level-disk.ts");
    const paths = readdirSync(folder).map((name) => join(folder, name));
    return await storesIn(
      levelDisks,
      paths.filter((path) => existsSync(join(path, "CURRENT"))),
    );
  };
  await withAdmin(options, async (admin) => {
    const access = { env: realClientEnv(), admin, connection: connectionOf(options) };
    const named = options.intermediateTopics?.split(",").filter((name) => name !== "") ?? null;
    const plan = await planApplicationReset(access, application, readStores, fromMs, named);
    if (execute) {
      await resetApplication(access, plan, () => {
        if (folder !== null) rmSync(folder, { recursive: true, force: true });
      });
    }
    const { topics, kept, readAgain, rereadOutput } = plan;
    const intermediate = plan.intermediate.map(({ topic }) => topic);
    const from = fromMs === null ? {} : { fromTime: new Date(fromMs).toISOString() };
    if (options.json)
      return printJson({
        application,
        topics,
        kept,
        readAgain,
        intermediate,
        ...from,
        folder,
        executed: execute,
      });
    const start =
      from.fromTime === undefined
        ? "the beginning, unless offsetReset is latest"
        : `${from.fromTime} (a table: in full)`;
    const rows = [
      ...topics.map((name) => ["delete the topic", name]),
      ["delete the offsets of the group", application],
      ...(folder === null ? [] : [["delete the folder", folder]]),
      ...readAgain.map((name) => [`read again from ${start}`, name]),
      ...intermediate.map((name) => ["skip the existing records of", name]),
      ...kept.map(({ name }) => ["keep the topic", name]),
    ];
    print(table(["what", "name"], rows));
    for (const topic of kept) progress(whyKept(application, topic, options));
    for (const name of intermediate) {
      const text = `${name} is skipped because ${application} writes it again`;
      progress(
        `${text}; that also skips what others wrote to it, unless --intermediate-topics leaves it out`,
      );
    }
    for (const name of rereadOutput) {
      const text = `${name} is read again, so what ${application} wrote to it counts twice`;
      progress(`${text}; to skip all its existing records, list it in --intermediate-topics`);
    }
    const stale =
      "output topics are kept, and get no tombstones for rows that were deleted since the last run";
    progress(`${stale}; delete and recreate those that must mirror a table`);
    if (folder === null)
      progress("no state folder is deleted; pass --state to delete the one on this machine");
    if (!execute) progress(notExecuted);
  });
}

function whyKept(application: string, { name, usedBy }: KeptTopic, flags: ConnectionFlags): string {
  if (usedBy.length > 0) return `${name} is kept: the application ${usedBy.join(", ")} uses it`;
  const command = typedCommand(["ottla", "topic", "delete", name, ...connectionArguments(flags)]);
  const text = `${name} is kept: nothing proves that it belongs to ${application}`;
  return `${text}; if it does, delete it with: ${command}`;
}
