// core: the settings of a worker, with the names of Kafka Connect's worker.properties.
import type { ConnectionConfig } from "../../client/core.ts";
import { ConfigError } from "../errors.ts";
import {
  type Config,
  duration,
  ignored,
  integer,
  list,
  type OptionsOf,
  type OptionTable,
  readOptions,
  secret,
  text,
  throwFirstProblem,
  unsupported,
} from "../options.ts";
import { defaultBootstrap, workerSecurity } from "./client-security.ts";
import { taskWorkerOptions } from "./framework-options.ts";
import { deniedOptions, providersOption, readProviders } from "./provider-settings.ts";
import {
  hasLogins,
  type RestSecuritySettings,
  readRestSecurity,
  restSecurityOptions,
} from "./rest-settings.ts";
import { readTaskPolicy, type TaskPolicy } from "./task-policy.ts";
import { undeclaredOptions } from "./undeclared-options.ts";

const replicationFactor = (topic: string) =>
  integer(`Replication factor of the ${topic} topic; -1 is the broker's default.`, -1, { min: -1 });

const noJava = "Java plugins are not loaded. The setting connectors lists JavaScript modules.";
const noSignatures = "Workers write task configurations to the config topic, and do not sign requests.";
const noCors = "The REST API sends no CORS headers, so browsers cannot call it from other origins.";

const securityOptions = {
  "security.protocol": text(
    "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, for all of the worker's clients.",
    null,
  ),
  "ssl.*": secret("TLS settings of Kafka's client.", null),
  "sasl.*": secret("Login settings of Kafka's client.", null),
  "enable.ssl.certificate.verification": text("librdkafka's switch for checking certificates.", null),
  ...restSecurityOptions,
  "admin.listeners": unsupported("/admin is always served by the main listener."),
  "response.http.headers.config": unsupported("Add response headers in a reverse proxy.", ""),
} satisfies OptionTable;

const javaOptions = {
  "offset.storage.file.filename": ignored(
    "Source offsets are stored in offset.storage.topic, and those in this file are not imported.",
  ),
  "plugin.path": ignored(noJava, ""),
  "plugin.discovery": ignored(noJava),
  "access.control.allow.*": ignored(noCors, ""),
  "inter.worker.*": ignored(noSignatures),
  "connect.protocol": ignored("Rebalancing is always incremental.", "sessioned", "compatible"),
  "internal.*.converter*": ignored("The internal topics always hold JSON without schemas."),
  "metric.reporters": ignored("Metrics are served at /metrics.", ""),
  "metrics.*": ignored("Metrics are served at /metrics."),
} satisfies OptionTable;

export const workerOptions = {
  "bootstrap.servers": text("Comma-separated bootstrap brokers, as host:port.", defaultBootstrap),
  "group.id": text(
    "The group of workers that share the connectors. Without it, the worker is standalone.",
    null,
  ),
  "config.storage.topic": text("Topic for connector and task configurations.", "connect-configs"),
  "offset.storage.topic": text("Topic for source offsets.", "connect-offsets"),
  "status.storage.topic": text("Topic for connector and task statuses.", "connect-status"),
  "config.storage.replication.factor": replicationFactor("config"),
  "offset.storage.replication.factor": replicationFactor("offset"),
  "status.storage.replication.factor": replicationFactor("status"),
  "offset.storage.partitions": integer("Number of partitions of the offset topic.", 25, { min: 1 }),
  "status.storage.partitions": integer("Number of partitions of the status topic.", 5, { min: 1 }),
  listeners: text(
    "Address of the REST API, as http(s)://host:port. The default is http://127.0.0.1:8083.",
    null,
  ),
  "rest.port": integer("Port of the REST API if listeners is not set.", null, { max: 65_535 }),
  "rest.host.name": text("Host of the REST API if listeners is not set.", null),
  "rest.advertised.host.name": text("Host name that other workers use to reach this one.", null),
  "rest.advertised.port": integer("Port that other workers use to reach this one.", null, { max: 65_535 }),
  "rest.allowed.hosts": list("Additional host names that the REST API accepts in the Host header.", []),
  "session.timeout.ms": duration("A worker that sends no heartbeat for this long loses its tasks.", 10_000, {
    min: 10,
  }),
  "heartbeat.interval.ms": duration("Interval between heartbeats.", 500, { min: 1 }),
  "scheduled.rebalance.max.delay.ms": duration(
    "How long to wait for a lost worker to return before its tasks are reassigned.",
    0,
  ),
  ...taskWorkerOptions,
  connectors: list("Modules with your own connectors and transforms, as paths or package names.", []),
  ...providersOption,
  ...deniedOptions,
  "files.allowed": list(
    "Folders that connectors may read and write. If empty: none with REST logins, otherwise all.",
    [],
  ),
  ...securityOptions,
  ...javaOptions,
} satisfies OptionTable;

export interface WorkerSettings {
  readonly config: Config;
  /** How to reach the worker's cluster. Every client of the worker and its tasks starts from this value. */
  readonly connection: ConnectionConfig;
  /** Null for a standalone worker, which keeps configurations in memory. */
  readonly groupId: string | null;
  readonly topics: { readonly configs: string; readonly offsets: string; readonly statuses: string };
  readonly replicas: { readonly configs: number; readonly offsets: number; readonly statuses: number };
  readonly partitions: { readonly offsets: number; readonly statuses: number };
  readonly listen: { readonly scheme: "http" | "https"; readonly host: string; readonly port: number };
  readonly rest: RestSecuritySettings;
  /** Null means the same as in `listen`. */
  readonly advertised: { readonly host: string | null; readonly port: number | null };
  readonly allowedHosts: readonly string[];
  readonly sessionTimeoutMs: number;
  readonly heartbeatMs: number;
  readonly rebalanceDelayMs: number;
  readonly policy: TaskPolicy;
  readonly modules: readonly string[];
  readonly allowedFiles: readonly string[];
  /** Messages about the settings that have no effect, by key. */
  readonly warnings: ReadonlyMap<string, string>;
}

export const defaultPort = 8083;

/** Converters, clients and config providers check these keys themselves. */
const readElsewhere = /^((key|value|header)\.converter(\.|$)|(producer|consumer|admin|config\.providers)\.)/;

const groupOnly = /^((config|status)\.storage\.|session\.timeout|heartbeat\.interval|scheduled\.rebalance)/;

function parseListener(given: string): WorkerSettings["listen"] {
  const [, name = "", host = "", port = defaultPort] =
    /^(\w+):\/\/(\[[^\]]*\]|[^:/]*)(?::(\d+))?\/?$/.exec(given.trim()) ?? [];
  const scheme = name.toLowerCase();
  if ((scheme === "http" || scheme === "https") && Number(port) <= 65_535) {
    return { scheme, host: host || "0.0.0.0", port: Number(port) };
  }
  const message = `listeners has ${given.trim()}; it should be http://HOST:PORT or https://HOST:PORT`;
  throw new ConfigError(message, "listeners");
}

function readListener(
  options: OptionsOf<typeof workerOptions>,
  warnings: Map<string, string>,
): WorkerSettings["listen"] {
  const given = (options.listeners ?? "").split(",").filter((item) => item.trim() !== "");
  const all = given.map(parseListener);
  const first = all.find(({ scheme }) => scheme === "https") ?? all[0];
  if (first === undefined) {
    const host = options["rest.host.name"]?.trim() ?? "127.0.0.1";
    return { scheme: "http", host: host || "0.0.0.0", port: options["rest.port"] ?? defaultPort };
  }
  if (all.length > 1)
    warnings.set("listeners", `Only the first ${first.scheme} address in listeners is used.`);
  for (const key of ["rest.host.name", "rest.port"] as const) {
    if (options[key] !== null) warnings.set(key, `${key} has no effect, because listeners is set.`);
  }
  return first;
}

/** On a secured worker, an unknown key of these families was probably meant to restrict something. */
function refuseUnknownRestrictions(unknown: Iterable<string>): void {
  for (const key of unknown) {
    const family = /^(rest|listeners|files|env)[._-]/i.exec(key)?.[1]?.toLowerCase();
    if (family === undefined) continue;
    const known = Object.keys(workerOptions).filter((name) => name.startsWith(`${family}.`));
    const remedy = `Remove it, or use one of ${known.join(", ")}.`;
    throw new ConfigError(`${key} is not a setting, so it would protect nothing. ${remedy}`, key);
  }
}

/** Throws ConfigError. */
export function readWorkerSettings(config: Config): WorkerSettings {
  const read = readOptions(workerOptions, config);
  const options = read.values;
  const unused: string[] = [];
  const { security, problem } = workerSecurity(config, (message) => unused.push(message));
  if (problem !== null) throw new ConfigError(problem[1], problem[0]);
  const tasks = readTaskPolicy(config);
  const undeclared = undeclaredOptions(workerOptions, config, "", (key) => readElsewhere.test(key));
  const findings = [read, tasks, undeclared, readProviders(config)];
  for (const { problems } of findings) throwFirstProblem(problems);
  const warnings = new Map(findings.flatMap((item) => [...item.warnings]));
  if (unused.length > 0) warnings.set("security.protocol", `${unused.join("; ")}.`);
  if (options["group.id"] === null) {
    for (const key of Object.keys(config).filter((name) => groupOnly.test(name))) {
      warnings.set(key, `${key} has no effect, because group.id is not set.`);
    }
  }
  const listen = readListener(options, warnings);
  const rest = readRestSecurity(config, listen.scheme);
  if (hasLogins(config) || rest.ssl !== null) refuseUnknownRestrictions(undeclared.warnings.keys());
  return {
    config,
    connection: { bootstrap: options["bootstrap.servers"], ...security },
    groupId: options["group.id"],
    topics: {
      configs: options["config.storage.topic"],
      offsets: options["offset.storage.topic"],
      statuses: options["status.storage.topic"],
    },
    replicas: {
      configs: options["config.storage.replication.factor"],
      offsets: options["offset.storage.replication.factor"],
      statuses: options["status.storage.replication.factor"],
    },
    partitions: {
      offsets: options["offset.storage.partitions"],
      statuses: options["status.storage.partitions"],
    },
    listen,
    rest,
    advertised: { host: options["rest.advertised.host.name"] || null, port: options["rest.advertised.port"] },
    allowedHosts: options["rest.allowed.hosts"],
    sessionTimeoutMs: options["session.timeout.ms"],
    heartbeatMs: options["heartbeat.interval.ms"],
    rebalanceDelayMs: options["scheduled.rebalance.max.delay.ms"],
    policy: tasks.policy,
    modules: options.connectors,
    allowedFiles: options["files.allowed"],
    warnings,
  };
}
