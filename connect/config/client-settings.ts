// core: translates the worker's `producer.*`, `consumer.*` and `admin.*` and a connector's `*.override.*`
// into options of Ottla's clients. Each setting is honoured, or else reported.
import {
  asError,
  type ConnectionConfig,
  type ConnectionOptions,
  type ConsumerOptions,
  type ProducerOptions,
  parseBootstrap,
  pickConnection,
  type RawTopic,
  readConsumerOptions,
  readProducerOptions,
} from "../../client/core.ts";
import {
  type Config,
  type Findings,
  flag,
  ignored,
  integer,
  type Option,
  oneOf,
  readOptions,
  secret,
  text,
  unsupported,
} from "../options.ts";
import { type ClientSecurity, taskSecurity } from "./client-security.ts";
import { deliverySettingFor, isTypo } from "./undeclared-options.ts";

/** Only what the configurations set. Without `bootstrap`, a client uses the worker's cluster. */
export interface ClientSettings {
  readonly producer: Partial<ProducerOptions>;
  readonly consumer: Partial<ConsumerOptions<RawTopic>> & { readonly maxPollRecords?: number };
  readonly admin: Partial<ConnectionOptions> & { readonly apiTimeoutMs?: number };
  /** TLS and login of the admin client, which depend on the cluster in which it works. */
  readonly adminSecurity: Readonly<Record<"producer" | "consumer", ClientSecurity>>;
}

type ClientKind = "producer" | "consumer" | "admin";

/** A setting of Kafka's client, with the name of the option that it becomes. */
type Translated = Option & { readonly target?: string };

const as = (target: string, option: Option): Translated => ({ ...option, target });
const number = (target: string, min = 0): Translated => as(target, integer("", null, { min }));
const word = (target: string): Translated => ({ ...text("", null), parse: (given) => given.trim(), target });

function choice(target: string, values: Readonly<Record<string, unknown>>): Translated {
  const names = Object.keys(values);
  const option = oneOf("", names, names[0]);
  return { ...option, defaultValue: null, parse: (given) => values[option.parse(given)], target };
}

/** client-security.ts reads these. */
const security = secret("", null);
const serialization = "org.apache.kafka.common.serialization";
const serializer = unsupported("Use a converter instead.", `${serialization}.ByteArraySerializer`);
const deserializer = unsupported("Use a converter instead.", `${serialization}.ByteArrayDeserializer`);

const connection = {
  "bootstrap.servers": word("bootstrap"),
  "client.id": word("clientId"),
  "request.timeout.ms": number("requestTimeoutMs"),
  "socket.connection.setup.timeout.ms": number("connectTimeoutMs"),
  "retry.backoff.ms": number("retryBackoffMs"),
  "retry.backoff.max.ms": number("retryBackoffMaxMs"),
  "metadata.max.age.ms": number("metadataMaxAgeMs"),
  "security.*": security,
  "ssl.*": security,
  "sasl.*": security,
  "enable.ssl.certificate.verification": security,
  "*": ignored("Ottla's client has no such setting."),
};

const tables: Readonly<Record<ClientKind, Readonly<Record<string, Translated>>>> = {
  producer: {
    ...connection,
    acks: choice("acks", { all: "all", "-1": "all", "0": 0, "1": 1 }),
    "enable.idempotence": as("idempotent", flag("", null)),
    "linger.ms": number("lingerMs"),
    "batch.size": number("batchBytes"),
    "buffer.memory": number("bufferBytes"),
    "compression.type": word("compression"),
    "max.request.size": number("maxRequestBytes"),
    "max.in.flight.requests.per.connection": number("maxInFlight"),
    "max.block.ms": {
      ...number("maxBlockMs"),
      // Kafka Connect's own default is Long.MAX_VALUE.
      parse: (given) => (/^\d{11,}$/.test(given.trim()) ? 2_147_483_647 : integer("").parse(given)),
    },
    "delivery.timeout.ms": number("deliveryTimeoutMs"),
    "transaction.timeout.ms": number("transactionTimeoutMs"),
    "transactional.id": ignored("Each task has the transactional id GROUP-CONNECTOR-TASK."),
    retries: ignored("Records are retried until delivery.timeout.ms has passed.", "2147483647"),
    "partitioner.class": unsupported(
      "Records are partitioned by the hash of their key.",
      "",
      "org.apache.kafka.clients.producer.internals.DefaultPartitioner",
    ),
    "partitioner.ignore.keys": unsupported("Records are partitioned by the hash of their key.", "false"),
    "key.serializer": serializer,
    "value.serializer": serializer,
  },
  consumer: {
    ...connection,
    "group.id": word("groupId"),
    "auto.offset.reset": choice("offsetReset", {
      earliest: "earliest",
      latest: "latest",
      none: "error",
      error: "error",
    }),
    "isolation.level": choice("isolation", {
      read_uncommitted: "readUncommitted",
      read_committed: "readCommitted",
    }),
    "max.poll.records": number("maxPollRecords", 1),
    "fetch.min.bytes": number("minBytes"),
    "fetch.max.wait.ms": number("maxWaitMs"),
    "fetch.max.bytes": number("fetchBytes"),
    "max.partition.fetch.bytes": number("partitionBytes"),
    "session.timeout.ms": number("sessionTimeoutMs"),
    "heartbeat.interval.ms": number("heartbeatIntervalMs"),
    // A task keeps polling while its sink is busy, so this only sets the rebalance timeout.
    "max.poll.interval.ms": number("rebalanceTimeoutMs"),
    "default.api.timeout.ms": number("apiTimeoutMs"),
    "client.rack": word("rack"),
    "check.crcs": as("checkCrcs", flag("", null)),
    "enable.auto.commit": ignored("Offsets are committed when the sink has stored the records.", "false"),
    "group.instance.id": ignored("Each task has the instance id GROUP-CONNECTOR-TASK."),
    "group.protocol": ignored("Tasks use the classic protocol.", "classic"),
    "partition.assignment.strategy": ignored(
      "Tasks use the cooperative sticky assignor.",
      "org.apache.kafka.clients.consumer.CooperativeStickyAssignor",
    ),
    "key.deserializer": deserializer,
    "value.deserializer": deserializer,
  },
  admin: { ...connection, "default.api.timeout.ms": number("apiTimeoutMs") },
};

export const clientKinds: readonly ClientKind[] = ["producer", "consumer", "admin"];

/** A sink task's default, which is shorter than the client's so that a dead task is replaced sooner. */
export const sinkSessionTimeoutMs = 10_000;

export function sinkGroupOf({ consumer }: ClientSettings, connector: string): string {
  return consumer.groupId ?? `connect-${connector}`;
}

const kafkaSessionTimeoutMs = 45_000;
/** Brokers remember this many batches of an idempotent producer. */
const idempotentInFlightMax = 5;

/** Adapts values that fit Kafka Connect's defaults but not ours. Returns warnings by option. */
function adaptToDefaults(options: Record<string, unknown>): [string, string][] {
  if (Number(options.heartbeatIntervalMs) >= sinkSessionTimeoutMs) {
    options.sessionTimeoutMs ??= kafkaSessionTimeoutMs;
  }
  const isIdempotentByDefault = options.idempotent === undefined && (options.acks ?? "all") === "all";
  if (!isIdempotentByDefault || Number(options.maxInFlight ?? 0) <= idempotentInFlightMax) return [];
  options.maxInFlight = idempotentInFlightMax;
  return [["maxInFlight", `is limited to ${idempotentInFlightMax} unless enable.idempotence is false.`]];
}

/** Lets the client check ranges and combinations. Returns its message, or null if it accepts the options. */
function refusalOf(kind: ClientKind, given: Readonly<Record<string, unknown>>): string | null {
  const { maxPollRecords: _, ...own } = given;
  const options = { bootstrap: "localhost", ...own };
  try {
    parseBootstrap(options.bootstrap);
    if (kind === "producer") readProducerOptions(options);
    // A consumer has all options of an admin client, with the same ranges.
    else readConsumerOptions({ groupId: "group", sessionTimeoutMs: sinkSessionTimeoutMs, ...options });
    return null;
  } catch (error) {
    return asError(error).message;
  }
}

/** The client setting that an unknown name is probably a typo for, or null. */
function intendedName(kind: ClientKind, name: string, value: string): string | null {
  if (Object.hasOwn(tables[kind], name)) return null;
  const meant = deliverySettingFor(name, value);
  const honoured = Object.keys(tables[kind]).filter((known) => tables[kind][known]!.target !== undefined);
  return honoured.find((known) => isTypo(name, known) || meant === `${kind}.override.${known}`) ?? null;
}

/** The connector's overrides win. Findings cover `connector` if it is given, and otherwise the worker. */
export function readClientSettings(
  worker: Config,
  connector: Config | null,
): Findings & { readonly clients: ClientSettings } {
  const problems = new Map<string, string>();
  const warnings = new Map<string, string>();
  const read = (kind: ClientKind): Record<string, unknown> => {
    const options: Record<string, unknown> = {};
    const keys = new Map<string, string>();
    const layers: [Config, string][] = [[worker, `${kind}.`]];
    if (connector !== null) layers.push([connector, `${kind}.override.`]);
    for (const [config, prefix] of layers) {
      const found = readOptions(tables[kind], config, prefix);
      keys.clear();
      for (const [name, { target }] of Object.entries(tables[kind])) {
        if (target === undefined || found.values[name] === null) continue;
        options[target] = found.values[name];
        keys.set(target, prefix + name);
      }
      if (config !== (connector ?? worker)) continue;
      for (const [key, message] of found.problems) problems.set(key, message);
      for (const [key, message] of found.warnings) {
        const meant = intendedName(kind, key.slice(prefix.length), config[key] ?? "");
        if (meant === null) warnings.set(key, message);
        else problems.set(key, `there is no option ${key}; did you mean ${prefix}${meant}?`);
      }
    }
    for (const [target, warning] of adaptToDefaults(options)) {
      const key = keys.get(target);
      if (key !== undefined) warnings.set(key, `${key} ${warning}`);
    }
    const refusal = refusalOf(kind, options);
    const key = [...keys].find(([target]) => refusal?.includes(target))?.[1] ?? [...keys.values()][0];
    if (refusal !== null && key !== undefined) {
      problems.set(key, `Invalid value for configuration ${key}: ${refusal.replace(/^new \w+: /, "")}`);
    }
    return options;
  };
  const producer = taskSecurity(worker, connector ?? {}, "producer");
  const consumer = taskSecurity(worker, connector ?? {}, "consumer");
  for (const { problem } of [producer.client, consumer.client, producer.admin, consumer.admin]) {
    if (problem !== null) problems.set(...problem);
  }
  const secured = (own: Record<string, unknown>, { client, bootstrap }: typeof producer) => ({
    ...own,
    ...(own.bootstrap !== undefined && { bootstrap: bootstrap.trim() }),
    ...client.security,
  });
  const clients = {
    producer: secured(read("producer"), producer),
    consumer: secured(read("consumer"), consumer),
    admin: read("admin"),
    adminSecurity: { producer: producer.admin.security, consumer: consumer.admin.security },
  };
  return { clients, problems, warnings };
}

/** These stay with the client that they were set for: they could conflict with another's defaults. */
const tuningOptions = new Set([
  "clientId",
  "requestTimeoutMs",
  "connectTimeoutMs",
  "retryBackoffMs",
  "retryBackoffMaxMs",
  "metadataMaxAgeMs",
]);

/**
 * How to reach the cluster of a connector's producer or consumer: the worker's connection with that client's
 * overrides. It is for additional clients, such as the one that reads the connector's own offsets topic.
 */
export function connectionOf(
  clients: ClientSettings,
  of: "producer" | "consumer",
  worker: ConnectionConfig,
): ConnectionConfig {
  const own = Object.entries(pickConnection({ bootstrap: worker.bootstrap, ...clients[of] }));
  return { ...worker, ...Object.fromEntries(own.filter(([name]) => !tuningOptions.has(name))) };
}

/**
 * The options of an admin client that works for the producer or the consumer. It always uses that client's
 * cluster, because topics and groups must be managed where they are used.
 */
export function adminOptions(
  clients: ClientSettings,
  of: "producer" | "consumer",
  worker: ConnectionConfig,
): ClientSettings["admin"] & ConnectionConfig {
  const cluster = connectionOf(clients, of, worker);
  return { ...cluster, ...clients.admin, ...clients.adminSecurity[of], bootstrap: cluster.bootstrap };
}
