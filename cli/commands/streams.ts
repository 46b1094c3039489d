// adapter: `ottla streams describe | top | reset`: applications of Streams, seen from outside.
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import {
  type ApplicationSummary,
  describeApplication,
  planApplicationReset,
  resetApplication,
} from "../../streams/inspect/application.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { jsonText, visible } from "../output/visible.ts";
import {
  type ConnectionFlags,
  type ExecuteOptions,
  isExecuted,
  notExecuted,
  wholeNumber,
  withAdmin,
  withCluster,
  withExecute,
} from "./options.ts";

export function addStreamsCommands(program: Command): void {
  const streams = program.command("streams").description("applications of Ottla Streams");
  withCluster(streams.command("describe"))
    .argument("<application>", "the name that the program gives to `new Streams(...)`")
    .description("steps, instances and tasks, and how far behind they are")
    .action(describe);
  withCluster(streams.command("top"))
    .argument("<application>", "the name of the application")
    .description("rates and lag of the tasks, again and again until Ctrl-C")
    .option("--every <seconds>", "time between two looks", wholeNumber(1, 3_600), 2)
    .action(top);
  withExecute(streams.command("reset"))
    .argument("<application>", "the name of the application; none of its instances may run")
    .description("begin anew: delete the internal topics, the rows and the offsets")
    .option("--state <dir>", "the state folder of the instances on this machine, which is deleted too")
    .action(reset);
}

function instanceTable({ instances }: ApplicationSummary): string {
  const rows = instances.map(({ instance, host, endpoint, tasks, stored }) => [
    instance,
    host,
    tasks,
    stored,
    endpoint,
  ]);
  return table(["instance", "host", "tasks", "on disk", "answers queries at"], rows);
}

async function describe(application: string, options: ConnectionFlags): Promise<void> {
  await withAdmin(options, async (admin) => {
    const found = await describeApplication(admin, application);
    if (options.json) return printJson(found);
    const rows = found.tasks.map(({ task, topics, instance, committed, lag }) => [
      task,
      topics.join(", "),
      instance,
      committed,
      lag,
    ]);
    const parts = [
      `application ${visible(application)}  ${found.state}`,
      ...(found.picture === null ? [] : [found.picture.trimEnd()]),
      ...(found.instances.length === 0 ? ["no instance is running"] : [instanceTable(found)]),
      table(["task", "topics", "instance", "processed", "lag"], rows),
    ];
    print(parts.join("\n\n"));
  });
}

interface TopOptions extends ConnectionFlags {
  every: number;
}

async function top(application: string, options: TopOptions): Promise<void> {
  const stop = new AbortController();
  process.once("SIGINT", () => stop.abort());
  process.once("SIGTERM", () => stop.abort());
  await withAdmin(options, async (admin) => {
    let before = new Map<string, number>();
    let beforeMs = performance.now();
    while (!stop.signal.aborted) {
      const found = await describeApplication(admin, application);
      const seconds = (performance.now() - beforeMs) / 1_000;
      const tasks = found.tasks.map((task) => {
        const last = before.get(task.task);
        const perSecond = last === undefined ? null : Math.round((task.committed - last) / seconds);
        return { ...task, perSecond };
      });
      before = new Map(tasks.map(({ task, committed }) => [task, committed]));
      beforeMs = performance.now();
      show(found, tasks, options.json === true);
      await wait(options.every * 1_000, stop.signal);
    }
  });
}

interface ShownTask {
  readonly task: string;
  readonly topics: readonly string[];
  readonly instance: string | null;
  readonly perSecond: number | null;
  readonly lag: number;
}

function show(
  { application, state, instances }: ApplicationSummary,
  tasks: readonly ShownTask[],
  isJson: boolean,
): void {
  const time = new Date().toISOString();
  if (isJson) {
    print(jsonText({ time, application, state, tasks }));
    return;
  }
  const sum = tasks.reduce((total, { perSecond }) => total + (perSecond ?? 0), 0);
  const lag = tasks.reduce((total, task) => total + task.lag, 0);
  const title = `${time}  ${visible(application)}  ${state}  ${instances.length} instances`;
  const rows = tasks.map(({ task, topics, instance, perSecond, lag: own }) => [
    task,
    topics.join(", "),
    instance,
    perSecond,
    own,
  ]);
  const shown = table(["task", "topics", "instance", "records/s", "lag"], rows);
  print(`${title}  ${sum} records/s  lag ${lag}\n${shown}\n`);
}

function wait(delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, delayMs);
    signal.addEventListener("abort", end);
    if (signal.aborted) end();
  });
}

interface ResetOptions extends ExecuteOptions {
  state?: string;
}

async function reset(application: string, options: ResetOptions): Promise<void> {
  const execute = isExecuted(options);
  await withAdmin(options, async (admin) => {
    const plan = await planApplicationReset(admin, application);
    const folder = options.state === undefined ? null : join(options.state, application);
    if (execute) {
      await resetApplication(admin, plan);
      if (folder !== null) rmSync(folder, { recursive: true, force: true });
    }
    if (options.json) return printJson({ ...plan, folder, executed: execute });
    const rows = [
      ...plan.topics.map((name) => ["delete the topic", name]),
      ["delete the offsets of the group", application],
      ...(folder === null ? [] : [["delete the folder", folder]]),
      ...plan.readAgain.map((name) => ["read again from the beginning", name]),
    ];
    print(table(["what", "name"], rows));
    if (folder === null) progress("the state folders of the instances have to be deleted, too: see --state");
    if (!execute) progress(notExecuted);
  });
}
