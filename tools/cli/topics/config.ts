// `ottla config describe | set | delete`, for topics, groups, one broker, or all brokers.

import type { Command } from "commander";
import type { ConfigChange, ConfigSubject } from "../../../client/index.ts";
import { silentText } from "../../operations/status/cluster-problems.ts";
import { checkReachability } from "../../operations/status/reachability.ts";
import { groupName } from "../groups/group-arguments.ts";
import { connectionOf } from "../options/connection.ts";
import { type ConnectionFlags, wholeNumber, withAdmin, withCluster, withReader } from "../options/options.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { switchOffText, warnOfDormantTiering, warnOfLocalRetention } from "./tiering.ts";

interface SubjectOptions extends ConnectionFlags {
  topic?: string;
  group?: string;
  broker?: number;
  allBrokers?: boolean;
}

interface DescribeOptions extends SubjectOptions {
  all?: boolean;
}

interface ChangeOptions extends SubjectOptions {
  validateOnly?: boolean;
}

function withSubject(command: Command): Command {
  return withCluster(command)
    .option("--topic <name>", "settings of this topic")
    .option("--group <id>", "settings of this group, which need not exist yet", groupName)
    .option("--broker <id>", "settings of this broker", wholeNumber(0))
    .option("--all-brokers", "settings of all brokers that do not override them");
}

export function addConfigCommands(program: Command): void {
  const config = program
    .command("config")
    .description("view and change topic, group and broker settings at run time");
  withSubject(config.command("describe"))
    .description("show settings and where their values come from")
    .option("--all", "include settings that have their default value")
    .action(describe);
  withSubject(config.command("set <name=value...>"))
    .description("change settings")
    .option("--validate-only", "validate the change without applying it")
    .action(set);
  withSubject(config.command("delete <name...>"))
    .description("remove settings, so that the inherited or default values apply")
    .option("--validate-only", "validate the change without applying it")
    .action(remove);
}

function subjectOf({ topic, group, broker, allBrokers }: SubjectOptions): ConfigSubject {
  const given: ConfigSubject[] = [];
  if (topic !== undefined) given.push({ type: "topic", name: topic });
  if (group !== undefined) given.push({ type: "group", name: group });
  if (broker !== undefined) given.push({ type: "broker", id: broker });
  if (allBrokers) given.push({ type: "allBrokers" });
  if (given.length === 1) return given[0]!;
  throw new UsageError("specify one of --topic NAME, --group ID, --broker ID or --all-brokers");
}

async function describe(options: DescribeOptions): Promise<void> {
  const subject = subjectOf(options);
  await withReader(options, async (admin) => {
    if (subject.type === "broker") await checkAnswers(options, subject.id);
    const [found] = await admin.describeConfigs([subject]);
    const configs = found!.configs.filter(({ source }) => options.all || source !== "default");
    if (options.json) return printJson(configs);
    if (configs.length === 0) return print("nothing is set; --all shows the defaults");
    const rows = configs.map((one) => [one.name, one.isSensitive ? "(hidden)" : one.value, one.source]);
    print(table(["setting", "value", "from"], rows));
  });
}

/** Only the broker itself knows its settings, so it has to be reachable. */
async function checkAnswers(options: ConnectionFlags, id: number): Promise<void> {
  const { realClientEnv } = await import("../../../base/real/client-env.ts");
  const { brokers, controller } = await checkReachability(realClientEnv(), connectionOf(options));
  const found = brokers.find((broker) => broker.id === id);
  if (found === undefined) {
    const known = brokers.map((broker) => broker.id).join(", ");
    throw new ClusterFailure(`there is no broker ${id}; the brokers are ${known}`);
  }
  if (found.noAnswer !== null) throw new ClusterFailure(silentText([found], controller).join());
}

async function set(pairs: string[], options: ChangeOptions): Promise<void> {
  const subject = subjectOf(options);
  const values = Object.fromEntries(
    pairs.map((pair): [string, string] => {
      const at = pair.indexOf("=");
      if (at <= 0) throw new UsageError(`"${pair}" should be name=value`);
      return [pair.slice(0, at).trim(), pair.slice(at + 1)];
    }),
  );
  await alter({ subject, set: values }, `set ${Object.keys(values).join(", ")}`, options);
  if (subject.type !== "group") await warnOfIgnored(subject.type === "topic" ? "topic" : "broker", values);
  if (subject.type !== "topic") return;
  await warnOfDormantTiering(subject.name, values, options);
  await warnOfLocalRetention(subject.name, values, options);
}

async function remove(names: string[], options: ChangeOptions): Promise<void> {
  await alter({ subject: subjectOf(options), delete: names }, `removed ${names.join(", ")}`, options);
}

async function alter(change: ConfigChange, done: string, options: ChangeOptions): Promise<void> {
  const validateOnly = options.validateOnly ?? false;
  await withAdmin(options, async (admin) => {
    const { subject, set = {}, delete: removed = [] } = change;
    const changed = { ...set, ...Object.fromEntries(removed.map((name) => [name, null])) };
    const effect = subject.type === "topic" ? await switchOffText(subject.name, changed, options) : null;
    await admin.alterConfigs([change], { validateOnly });
    if (options.json) printJson({ ...change, validateOnly });
    else print(validateOnly ? "the change is valid" : done);
    if (effect !== null) progress(effect);
  });
}

export async function warnOfIgnored(
  scope: "topic" | "broker",
  values: Record<string, string>,
): Promise<void> {
  const { ignoredSettingWarning } = await import("../../../services/config/ignored-settings.ts");
  for (const [name, value] of Object.entries(values)) {
    const warning = ignoredSettingWarning(scope, name, value);
    if (warning !== undefined) progress(`warning: ${warning}`);
  }
}
