// core: the options of an embedded cluster, their defaults and limits, and the configuration of each broker.
// Timeouts are short, for tests: failures are noticed within a few hundred milliseconds, and groups are
// formed within about one hundred.
import { nearestName } from "../../base/nearest-name.ts";
import type { Uuid } from "../../base/uuid.ts";
import { type NodeConfig, resolveConfig } from "../config/node-config.ts";
import { ConfigError } from "../config/setting-types.ts";

/** Broker settings under their Kafka names, as in a properties file. */
export type Settings = Readonly<Record<string, string | number | boolean>>;

export interface ClusterOptions {
  /** The number of brokers; default 3. */
  readonly brokers?: number;
  /**
   * How many brokers are also controllers, counting from the first. Defaults to the largest odd number
   * that is at most 5 and at most `brokers`.
   */
  readonly controllers?: number;
  /**
   * "memory" (the default) writes nothing to disk; "disk" uses a temporary folder that is removed at the end.
   */
  readonly data?: "memory" | "disk";
  /** The number of log directories of each broker; default 1. */
  readonly logDirs?: number;
  /**
   * If true, clients need TLS and a login, and everything that no ACL allows is denied. The cluster's own
   * clients log in as a super user.
   */
  readonly secure?: boolean;
  /** Settings for all brokers. */
  readonly settings?: Settings;
  /** Settings for individual brokers, by id. They override `settings`. */
  readonly brokerSettings?: Readonly<Record<number, Settings>>;
  /** How long `start`, `restart`, `waitForReady` and `createTopic` wait, in milliseconds; default 15,000. */
  readonly timeoutMs?: number;
  /** Called with each line that a broker logs at `ottla.log.level` or above. */
  readonly onLog?: (line: LogLine) => void;
}

export interface LogLine {
  /** Unix time in milliseconds. */
  readonly timeMs: number;
  readonly broker: number;
  readonly level: "trace" | "debug" | "info" | "warn" | "error";
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

export type ClusterPlan = Required<Omit<ClusterOptions, "onLog">> & {
  readonly onLog: (line: LogLine) => void;
};

const brokersMax = 50;
const caller = "Cluster.start";

const testTimings: Settings = {
  "controller.quorum.election.timeout.ms": 100,
  "broker.heartbeat.interval.ms": 100,
  "broker.session.timeout.ms": 600,
  "ottla.session.disconnect.grace.ms": 50,
  "replica.lag.time.max.ms": 1_500,
  "group.initial.rebalance.delay.ms": 20,
  "group.consumer.heartbeat.interval.ms": 50,
  "group.min.session.timeout.ms": 100,
  "offsets.topic.num.partitions": 3,
};

/** Settings that the cluster itself decides. */
const fixedSettings = [
  "node.id",
  "broker.id",
  "cluster.id",
  "process.roles",
  "listeners",
  "advertised.listeners",
  "listener.security.protocol.map",
  "controller.listener.names",
  "controller.quorum.voters",
  "ottla.peer.listener",
  "ottla.peer.advertised.listener",
  "ottla.http.listener",
  "log.dirs",
  "log.dir",
  "metadata.log.dir",
];

/** Throws ClusterError INVALID_OPTION. */
export function planCluster(options: ClusterOptions): ClusterPlan {
  const defaults: ClusterPlan = {
    brokers: 3,
    controllers: 0,
    data: "memory",
    logDirs: 1,
    secure: false,
    settings: {},
    brokerSettings: {},
    timeoutMs: 15_000,
    onLog: () => {},
  };
  const known = Object.keys(defaults);
  for (const name of Object.keys(options)) {
    if (known.includes(name)) continue;
    const near = nearestName(name, known);
    fail(`there is no option "${name}"${near === null ? "" : `; did you mean "${near}"?`}`);
  }
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
  const plan: ClusterPlan = { ...defaults, ...given };
  const { brokers, data } = plan;
  wholeNumber("brokers", brokers, brokersMax);
  wholeNumber("logDirs", plan.logDirs, 16);
  wholeNumber("timeoutMs", plan.timeoutMs, 3_600_000);
  const controllers = options.controllers ?? mostVoters(brokers);
  wholeNumber("controllers", controllers, brokers);
  if (data !== "memory" && data !== "disk") fail(`data is ${quote(data)}; it should be "memory" or "disk"`);
  if (typeof plan.secure !== "boolean") fail(`secure is ${quote(plan.secure)}; it should be true or false`);
  for (const [name, value] of Object.entries(plan.brokerSettings)) {
    const id = Number(name);
    if (!Number.isInteger(id) || id < 1 || id > brokers) {
      fail(`brokerSettings has "${name}"; brokers are numbered 1 to ${brokers}`);
    }
    refuseFixed(`brokerSettings[${id}]`, value);
  }
  refuseFixed("settings", plan.settings);
  return { ...plan, controllers };
}

interface BrokerSetup {
  readonly id: number;
  readonly clusterId: Uuid;
  readonly logDirs: readonly string[];
  /** The ids of the brokers' metadata directories; the one of broker 1 is first. */
  readonly directoryIds: readonly Uuid[];
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
}

/** The name under which brokers reach each other. Only the embedded network resolves it. */
export function machineName(id: number): string {
  return `broker-${id}`;
}

/** Throws ClusterError INVALID_OPTION for a setting that is unknown or has a wrong value. */
export function configOfBroker(plan: ClusterPlan, setup: BrokerSetup): NodeConfig {
  const { id, host, port } = setup;
  const voters = setup.directoryIds
    .slice(0, plan.controllers)
    .map((directoryId, index) => `${index + 1}@${machineName(index + 1)}:1:${directoryId}`);
  const settings: Settings = {
    ...testTimings,
    "ottla.schemas.listener": `${host}:0`,
    ...plan.settings,
    ...plan.brokerSettings[id],
    "node.id": id,
    "cluster.id": setup.clusterId,
    "process.roles": id <= plan.controllers ? "broker,controller" : "broker",
    listeners: `${plan.secure ? "SASL_SSL" : "PLAINTEXT"}://${host}:${port}`,
    "controller.quorum.voters": voters.join(","),
    "ottla.peer.listener": `${machineName(id)}:1`,
    "log.dirs": setup.logDirs.join(","),
  };
  try {
    const overrides = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
    const config = resolveConfig({ environment: {}, overrides });
    if (config.values.need("ottla.brokers.per.node") === 1) return config;
    throw new ConfigError(
      "ottla.brokers.per.node must be 1, because a test cluster starts no processes; use the option brokers",
    );
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new ClusterError("INVALID_OPTION", `${caller}: broker ${id}: ${error.message}`, { cause: error });
  }
}

function mostVoters(brokers: number): number {
  const most = Math.min(5, brokers);
  return most % 2 === 1 ? most : most - 1;
}

function refuseFixed(option: string, settings: Settings): void {
  if (typeof settings !== "object" || settings === null) {
    fail(`${option} is ${quote(settings)}; it should be an object of settings by Kafka's names`);
  }
  const fixed = Object.keys(settings).find((name) => fixedSettings.includes(name));
  if (fixed === undefined) return;
  fail(`${option} has "${fixed}", which a test cluster sets itself`);
}

function wholeNumber(name: string, value: number, most: number): void {
  if (Number.isInteger(value) && value >= 1 && value <= most) return;
  fail(`${name} is ${quote(value)}; it should be a whole number from 1 to ${most}`);
}

function quote(value: unknown): string {
  return JSON.stringify(value) ?? String(value);
}

function fail(text: string): never {
  throw new ClusterError("INVALID_OPTION", `${caller}: ${text}`);
}

/**
 * INVALID_OPTION: an option or setting is wrong. WRONG_STATE: the call is not allowed in the broker's or
 * cluster's current state. NOT_READY: the wait timed out. HALTED: a broker stopped itself, because of a bug
 * or a lost disk.
 */
export type ClusterErrorCode = "INVALID_OPTION" | "WRONG_STATE" | "NOT_READY" | "HALTED";

export class ClusterError extends Error {
  readonly code: ClusterErrorCode;

  constructor(code: ClusterErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "ClusterError";
    this.code = code;
  }
}
