// Options that many commands share, and connections to the cluster with Ottla's own client.

import { type Command, InvalidArgumentError } from "commander";
import { editDistance } from "../../../base/nearest-name.ts";
import type { LogFields } from "../../../base/ports/log.ts";
import type { Admin, AdminOptions, ClientEvent } from "../../../client/index.ts";
import { parseDuration } from "../../operations/reset/duration.ts";
import type { QuickLook } from "../incident/quick-look.ts";
import { type PartialAnswer, reportIfSlow } from "../incident/slow-command.ts";
import { parseBytes } from "../output/amounts.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import {
  bootstrapOption,
  connectionOf,
  type ConnectionFlags as ServerFlags,
  withConnection,
} from "./connection.ts";
import { securityOf } from "./security-flags.ts";

export interface ConnectionFlags extends ServerFlags {
  /** Seconds. */
  wait?: number;
  json?: boolean;
}

const defaultServer = "127.0.0.1:9092";

/** Adds the connection flags, --wait and --json to a command that talks to a cluster. */
export function withCluster(command: Command): Command {
  const bootstrap = bootstrapOption().default(
    defaultServer,
    `"${defaultServer}"; if it is down, the other ottla dev brokers are tried`,
  );
  return withConnection(command, bootstrap)
    .hook("preAction", (_, action) => fillBootstrap(action))
    .option("--wait <seconds>", "how long to wait for a cluster that is still starting", wholeNumber(1))
    .option("--json", "print the output as JSON");
}

export interface ExecuteOptions extends ConnectionFlags {
  execute?: boolean;
  dryRun?: boolean;
}

/** As `withCluster`, for a command that only says what it would do unless --execute is given. */
export function withExecute(command: Command): Command {
  return withCluster(command)
    .option("--execute", "apply the changes (default: only show them)")
    .option("--dry-run", "show the changes without applying them (the default)");
}

/** Throws UsageError if both options are given. */
export function isExecuted({ execute = false, dryRun = false }: Partial<ExecuteOptions>): boolean {
  if (execute && dryRun) throw new UsageError("--execute and --dry-run cannot be combined");
  return execute;
}

/** For commands that have printed only their plan. */
export const notExecuted = "nothing was changed; add --execute to apply this";

async function fillBootstrap(command: Command): Promise<void> {
  if (command.getOptionValueSource("bootstrap") !== "default") return;
  command.setOptionValueWithSource("bootstrap", await defaultBootstrap(command.opts()), "default");
}

/**
 * The servers in --command-config; else the default address, or other brokers of its cluster if it is down.
 */
export async function defaultBootstrap(flags: Partial<ServerFlags> = {}): Promise<string> {
  const { bootstrap } = securityOf(flags);
  if (bootstrap !== undefined) return String(bootstrap);
  const { findBootstrap, env } = await loadWaits();
  return await findBootstrap(env, connectionOf({ ...flags, bootstrap: defaultServer }));
}

/** Parses a whole number between `least` and `most`. */
export function wholeNumber(least: number, most = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (!/^-?\d+$/.test(text) || !Number.isSafeInteger(value) || value < least) {
      throw new InvalidArgumentError(`it should be a whole number of at least ${least}.`);
    }
    if (value > most) throw new InvalidArgumentError(`it should be at most ${most}.`);
    return value;
  };
}

/** Parses a comma-separated, repeatable option with names in any case. */
export function oneOf<Name extends string>(
  names: readonly Name[],
): (text: string, before?: Name[]) => Name[] {
  return (text, before = []) => [
    ...before,
    ...text.split(",").map((one) => {
      const found = names.find((name) => name.toLowerCase() === one.trim().toLowerCase());
      if (found === undefined) throw new InvalidArgumentError(`it should be one of ${names.join(", ")}.`);
      return found;
    }),
  ];
}

/** Collects the values of a repeatable option. */
export const repeated = (value: string, before: string[] = []): string[] => [...before, value];

/** Parses a duration. Returns milliseconds. */
export function duration(text: string): number {
  const ms = parseDuration(text);
  if (ms !== null) return ms;
  throw new InvalidArgumentError("it should be a duration like 90s, 1h30m, 2d or PT1H30M.");
}

/** Parses a number of bytes, such as 500000 or 20M. */
export function byteCount(least = 1, most = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const bytes = parseBytes(text);
    if (bytes === null)
      throw new InvalidArgumentError("it should be a number of bytes, such as 500000 or 20M.");
    if (bytes < least) throw new InvalidArgumentError(`it should be at least ${least}.`);
    if (bytes > most) throw new InvalidArgumentError(`it should be at most ${most}.`);
    return bytes;
  };
}

/** Collects repeated `name=value` options into one object. */
export function configSetting(
  text: string,
  before: Record<string, string> | undefined,
): Record<string, string> {
  const at = text.indexOf("=");
  if (at <= 0) throw new InvalidArgumentError("it should be name=value.");
  return { ...before, [text.slice(0, at).trim()]: text.slice(at + 1) };
}

/**
 * Waits until a bootstrap server responds. Rejects after a few seconds with an error that says what to do.
 */
export async function reachCluster(options: ConnectionFlags): Promise<void> {
  const { waitForBootstrap, env } = await loadWaits();
  const { wait } = options;
  await waitForBootstrap(env, connectionOf(options), wait === undefined ? undefined : wait * 1_000);
}

/** Rejects if the login or TLS is refused, but not if the cluster is down. */
export async function checkLogin(options: ConnectionFlags): Promise<void> {
  const waits = await loadWaits();
  await waits.checkLogin(waits.env, connectionOf(options));
}

/** Also waits for an active controller. */
export async function reachController(options: ConnectionFlags): Promise<void> {
  await reachCluster(options);
  await awaitController(options);
}

async function awaitController(options: ConnectionFlags): Promise<void> {
  const { waitForController, env } = await loadWaits();
  await waitForController(env, connectionOf(options), (options.wait ?? 0) * 1_000);
}

/** For producers and consumers. Rejects within seconds if every broker advertises a wrong address. */
export async function reachAdvertised(options: ConnectionFlags): Promise<void> {
  const { waitForAdvertised, env } = await loadWaits();
  await waitForAdvertised(env, connectionOf(options), (options.wait ?? 0) * 1_000);
}

async function loadWaits() {
  const { realClientEnv } = await import("../../../base/real/client-env.ts");
  return { ...(await import("./wait-for-cluster.ts")), env: realClientEnv() };
}

/**
 * Runs `work` with an admin client and closes it afterwards. Rejects within seconds if no controller is
 * active.
 */
export async function withAdmin<T>(
  options: ConnectionFlags,
  /** Work that repeats calls `endReport` once it has an answer, or it would be reported as waiting. */
  work: (admin: Admin, endReport: () => void) => Promise<T>,
  partial?: PartialAnswer,
): Promise<T> {
  await reachCluster(options);
  // With --wait, a cluster without a controller is still starting.
  if (options.wait !== undefined) await awaitController(options);
  using report = reportIfSlow(connectionOf(options), partial);
  if (options.wait === undefined) await awaitController(options);
  return await connected(options, (admin) => work(admin, () => report[Symbol.dispose]()));
}

/**
 * The action of a command that runs entirely in `withAdmin`. `work` and `partial` also get its arguments and
 * options.
 */
export function adminAction<Args extends unknown[]>(
  work: (admin: Admin, ...args: Args) => Promise<void>,
  partial?: NoInfer<(look: QuickLook, ...args: Args) => Promise<string>>,
): (this: Command, ...args: Args) => Promise<void> {
  return function (...args) {
    const options = this.opts<ConnectionFlags>();
    return withAdmin(options, (admin) => work(admin, ...args), partial && ((look) => partial(look, ...args)));
  };
}

/** A running broker responds within this time. */
const readerMs = 10_000;

/** For requests that any broker can serve by itself: works without an active controller. */
export async function withReader<T>(
  options: ConnectionFlags,
  work: (admin: Admin) => Promise<T>,
): Promise<T> {
  await reachCluster(options);
  using _report = reportIfSlow(connectionOf(options));
  try {
    return await connected(options, work, { apiTimeoutMs: readerMs });
  } catch (error) {
    // A broker that started while no controller was active has no metadata and does not respond.
    if ((error as { code?: unknown }).code === "TIMED_OUT") await reachController(options);
    throw error;
  }
}

/** Short, because a pending connection keeps the process alive even after the command has failed. */
const connectTimeoutMs = 5_000;

/** Without --wait, it gives up as soon as `work` needs a broker whose advertised address is proven wrong. */
async function connected<T>(
  options: ConnectionFlags,
  work: (admin: Admin) => Promise<T>,
  settings: Pick<AdminOptions, "apiTimeoutMs"> = {},
): Promise<T> {
  // Loaded only when needed, because `ottla start` should not load the client.
  const { Admin } = await import("../../../client/index.ts");
  const log = (await import("../../../base/real/client-env.ts")).standardLog("warn");
  // A command that cannot reach the cluster ends soon, with a better explanation than the client's.
  const warn = (message: string, fields: LogFields): void => {
    if (fields.problem !== "CLUSTER_UNREACHABLE") log.warn(fields, message);
  };
  const logger = { debug: () => {}, info: () => {}, warn, error: warn };
  const failed = Promise.withResolvers<never>();
  const onEvent = (event: ClientEvent): void => {
    if (event.kind !== "brokerUnreachable" || !event.isMisconfigured || options.wait !== undefined) return;
    // Another broker of the cluster can serve many requests just as well, so the client's warning is enough.
    if (event.fault === "otherBroker") return;
    failed.reject(new ClusterFailure(event.error.message));
    void admin.close();
  };
  const admin = new Admin({ connectTimeoutMs, ...connectionOf(options), onEvent, logger, ...settings });
  try {
    return await Promise.race([failed.promise, work(admin)]);
  } catch (error) {
    throw (await unknownTopicFailure(admin, error)) ?? error;
  } finally {
    await admin.close();
  }
}

/** Runs `work`. If a topic is unknown, the error names similar topics and the command that creates it. */
export async function withTopicHelp<T>(options: ConnectionFlags, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (unknownTopicIn(error) === null) throw error;
    const { wait: _wait, ...withoutWait } = options;
    return await connected(withoutWait, () => Promise.reject(error), { apiTimeoutMs: readerMs });
  }
}

const similarNamesMax = 3;

/** Null if the error has another reason, or if the topic exists after all. */
async function unknownTopicFailure(admin: Admin, error: unknown): Promise<ClusterFailure | null> {
  const name = unknownTopicIn(error);
  if (name === null) return null;
  const known = await admin.listTopics().catch(() => []);
  if (known.some((topic) => topic.name === name)) return null;
  const similar = known
    .map((topic) => ({ name: topic.name, distance: editDistance(name, topic.name) }))
    .filter((topic) => topic.distance <= name.length / 3 || topic.name.includes(name))
    .sort((one, other) => one.distance - other.distance)
    .slice(0, similarNamesMax);
  const names = similar.length === 0 ? "" : `; similar topics: ${similar.map((one) => one.name).join(", ")}`;
  const command = ottlaCommand(`topic create ${name}`);
  return new ClusterFailure(`${(error as Error).message}${names}; to create it: ${command}`);
}

/** The name of the topic that the cluster does not have; null if the error has another reason. */
function unknownTopicIn(error: unknown): string | null {
  if (!(error instanceof Error)) return null;
  const { code, errorName } = error as { code?: unknown; errorName?: unknown };
  if (code === "UNKNOWN_TOPIC" || errorName === "UNKNOWN_TOPIC_OR_PARTITION") {
    return /\btopics? ([\w.-]*[\w-])/.exec(error.message)?.[1] ?? null;
  }
  return unknownTopicIn(error.cause);
}
