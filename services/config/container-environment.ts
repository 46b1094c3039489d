// core: turns the environment of the container image into the settings of a node. It accepts the variables of
// Apache Kafka's image, and ignores those about the JVM. Settings that neither the environment nor the
// mounted file has get the defaults of a container: it listens on all addresses of its own network, and a
// single container is a whole cluster.
//
// Source: docker/README and KafkaDockerWrapper of Apache Kafka (KIP-975)
import { nearestName } from "../../base/nearest-name.ts";
import { splitList } from "../../base/text.ts";
import { uuidFromBytes, uuidToBytes } from "../../base/uuid.ts";
import { withoutEffectHere } from "./kafka-settings.ts";
import { parseHostPort, parseListeners, parseVoters } from "./listeners.ts";
import { restrictionLike } from "./restrictions.ts";
import {
  environmentName,
  isRead,
  jaasFileIn,
  knownSettings,
  parseProperties,
  settingName,
} from "./values.ts";

export interface ContainerFacts {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The text of the mounted server.properties; null without one. */
  readonly file: string | null;
  /** The container's name in its network. */
  readonly hostname: string;
  /** Where the data is kept when neither a setting nor a mounted volume decides it. */
  readonly dataFolder: string;
  /** All folders at which something is mounted. */
  readonly mounted: readonly string[];
  /** Whether this process can create files in the folder. */
  isWritable(folder: string): boolean;
  /** Whether the log directory has the identity of a node already. */
  isFormatted(folder: string): boolean;
  sha256(text: string): Uint8Array;
}

/** Returns a setting from the environment or the mounted file; null when neither has it. */
type TextOf = (name: string) => string | null;

interface ContainerSettings {
  /** KAFKA_ variables that are settings, or misspelt restrictions. */
  readonly environment: Readonly<Record<string, string>>;
  /** Decisions made here, to be logged once. */
  readonly notes: readonly string[];
  /** Variables that were ignored, to be logged once. */
  readonly warnings: readonly string[];
}

/** The id that Apache Kafka's image gives a cluster when CLUSTER_ID is not set. */
const sharedClusterId = "5L6g3nShT-eMCtK--X86sw";

/** Throws ConfigError for a file that is not in the properties format, and for invalid addresses. */
export function containerEnvironment(facts: ContainerFacts): ContainerSettings {
  const { given, warnings } = settingsIn(facts.environment);
  const inFile = new Map(parseProperties(facts.file ?? "").map(({ name, value }) => [name, value]));
  const textOf: TextOf = (name) => given.get(name) ?? inFile.get(name) ?? null;
  for (const [variable, name] of Object.entries(storeVariables)) {
    const file = facts.environment[variable];
    if (!file) continue;
    if (!usesTls(textOf)) warnings.push(`${variable} has no effect: no listener has TLS`);
    else if (variable.endsWith("_FILENAME")) given.set(name, `${secretsFolder}/${file}`);
    else given.set(name, `\${dir:${secretsFolder}:${file}}`);
  }
  const notes: string[] = [];
  const clusterId = textOf("cluster.id");
  if (clusterId && uuidToBytes(clusterId) === null) {
    // Compose files use any text as the cluster's id. All nodes derive the same valid id from it, at every
    // start.
    const id = uuidFromBytes(facts.sha256(clusterId));
    given.set("cluster.id", id);
    notes.push(`the cluster id is ${id}, derived from the text "${clusterId}"`);
  }
  let logDirs = textOf("log.dirs") ?? textOf("log.dir");
  if (logDirs === null) {
    const data = chooseDataFolder(facts);
    logDirs = data.folder;
    given.set("log.dirs", logDirs);
    if (data.note !== null) notes.push(data.note);
    if (data.warning !== null) warnings.push(data.warning);
  }
  const folders = [textOf("metadata.log.dir") ?? [], logDirs.split(",")].flat();
  const isFormatted = folders.some((folder) => facts.isFormatted(folder.trim()));
  const defaults = defaultsFor(textOf, { hostname: facts.hostname, isFormatted });
  const all = new Map([...defaults, ...given]);
  const environment = Object.fromEntries([...all].map(([name, value]) => [environmentName(name), value]));
  return { environment, notes, warnings };
}

// ---- Settings that are given ----

function settingsIn(environment: ContainerFacts["environment"]) {
  const given = new Map<string, string>();
  const warnings: string[] = [];
  const variables = Object.keys(environment).filter((variable) => variable.startsWith("KAFKA_"));
  const isBitnamis = (variable: string): boolean => variable.startsWith("KAFKA_CFG_");
  // Later ones win.
  const inOrder = [...variables.filter(isBitnamis), ...variables.filter((one) => !isBitnamis(one))];
  for (const variable of inOrder) {
    const value = environment[variable];
    if (value === undefined) continue;
    // Bitnami's image has KAFKA_CFG_ before the name.
    const name = settingName(variable.replace(/^KAFKA_CFG_/, "KAFKA_"));
    // A misspelt restriction is passed on, so that it can stop the start.
    if (!isRead(name) && restrictionLike(name) !== null) given.set(name, value);
    if (isRead(name)) given.set(name, value);
    else if (variable === "KAFKA_OPTS" && jaasFileIn(value) !== null)
      given.set("ottla.sasl.jaas.file", jaasFileIn(value)!);
    else if (storeVariables[variable] === undefined) warnings.push(...whyPassedOver(variable, name));
  }
  const { CLUSTER_ID, KAFKA_KRAFT_CLUSTER_ID, KAFKA_LOG4J_ROOT_LOGLEVEL } = environment;
  const clusterId = CLUSTER_ID || KAFKA_KRAFT_CLUSTER_ID;
  if (clusterId && !given.has("cluster.id")) given.set("cluster.id", clusterId);
  const level = logLevels[KAFKA_LOG4J_ROOT_LOGLEVEL?.toUpperCase() ?? ""];
  if (level !== undefined && !given.has("ottla.log.level")) given.set("ottla.log.level", level);
  return { given, warnings };
}

const secretsFolder = "/etc/kafka/secrets";

/** Each names a file in `secretsFolder`: a store, or one that holds a password. */
const storeVariables: Readonly<Record<string, string>> = {
  KAFKA_SSL_KEYSTORE_FILENAME: "ssl.keystore.location",
  KAFKA_SSL_TRUSTSTORE_FILENAME: "ssl.truststore.location",
  KAFKA_SSL_KEY_CREDENTIALS: "ssl.key.password",
  KAFKA_SSL_KEYSTORE_CREDENTIALS: "ssl.keystore.password",
  KAFKA_SSL_TRUSTSTORE_CREDENTIALS: "ssl.truststore.password",
};

function usesTls(textOf: TextOf): boolean {
  const itemsIn = (name: string): string[] => itemsOf(textOf(name)?.toUpperCase() ?? null);
  const protocols = new Map(
    itemsIn("listener.security.protocol.map").map((item) => item.split(":") as [string, string]),
  );
  const listeners = ["listeners", "advertised.listeners", "controller.listener.names"].flatMap(itemsIn);
  const names = ["CONTROLLER", ...listeners.map((item) => item.split(":")[0]!)];
  const hasTls = (name: string): boolean => /^(SASL_)?SSL$/.test(protocols.get(name) ?? name);
  return names.some(hasTls) || textOf("ottla.http.tls")?.toLowerCase() === "true";
}

/** The levels of log4j. */
const logLevels: Readonly<Record<string, string>> = {
  ALL: "trace",
  TRACE: "trace",
  DEBUG: "debug",
  INFO: "info",
  WARN: "warn",
  ERROR: "error",
  FATAL: "error",
  OFF: "error",
};

/** Variables of the JVM image that are not settings of a broker. */
const ofTheJvm = /^KAFKA_(\w*_OPTS|OPTS|(TOOLS_)?LOG4J_\w+|JMX_\w+|DEBUG|JAVA_\w+)$/;

function whyPassedOver(variable: string, name: string): string[] {
  // The first two are the log level and the cluster's id; the others describe an image.
  if (/^KAFKA_(LOG4J_ROOT_LOGLEVEL|KRAFT_CLUSTER_ID|ENABLE_KRAFT|VERSION|HOME|BOOTSTRAP)$/.test(variable))
    return [];
  if (ofTheJvm.test(variable))
    return [`${variable} has no effect: it is for a JVM, which this image does not have`];
  const kafkas = withoutEffectHere(name, variable);
  if (kafkas !== null) return [kafkas];
  const nearest = nearestName(name, knownSettings);
  const hint = nearest === null ? "" : `; the nearest one is ${nearest} (${environmentName(nearest)})`;
  return [`${variable} was ignored: ${name} is not a setting${hint}`];
}

// ---- Settings that are not given ----

/** `isFormatted`: the log directories have this node's id already. */
function defaultsFor(
  textOf: TextOf,
  { hostname, isFormatted }: { hostname: string; isFormatted: boolean },
): Map<string, string> {
  const defaults = new Map<string, string>();
  const give = (name: string, value: string): void => {
    if (textOf(name) === null) defaults.set(name, value);
  };
  const roles = textOf("process.roles") ?? "broker,controller";
  const isBroker = roles.includes("broker");
  const isController = roles.includes("controller");
  const isAlone = isController && textOf("controller.quorum.voters") === null;
  // A node in a multi-node cluster must be given its id explicitly.
  if (isAlone && textOf("broker.id") === null) give("node.id", "1");
  give("process.roles", roles);
  give("ottla.listener.default.host", "0.0.0.0");
  give("ottla.advertised.default.host", hostname);
  give("ottla.http.listener", ":8080");
  if (isController) give("controller.listener.names", "CONTROLLER");
  // So that a controller whose volume was lost becomes a voter again.
  give("controller.quorum.auto.join.enable", "true");
  if (textOf("listeners") === null) {
    give("listeners", containerListeners({ isBroker, isController }, textOf));
    // A single broker without further settings serves clients on the machine that maps its port.
    if (isAlone && isBroker) give("advertised.listeners", "PLAINTEXT://localhost:9092");
  }
  // Nodes that each generated an id would refuse each other.
  if (!isAlone && !isFormatted) give("cluster.id", sharedClusterId);
  return defaults;
}

/**
 * The folders where the images of Confluent, Apache and Bitnami keep data, and folders above them that are
 * often mounted. Compose files for these images mount a volume there; data elsewhere would be lost with the
 * container.
 */
const kafkasFolders = [
  "/var/lib/kafka/data",
  "/var/lib/kafka",
  "/tmp/kraft-combined-logs",
  "/tmp/kafka-logs",
  "/bitnami/kafka",
  "/bitnami",
];

interface DataFolder {
  readonly folder: string;
  /** Explains the choice in the log. */
  readonly note: string | null;
  readonly warning: string | null;
}

function chooseDataFolder(facts: ContainerFacts): DataFolder {
  const { dataFolder, mounted } = facts;
  const found = kafkasFolders.filter((folder) => mounted.includes(folder));
  const stay = (reason: string): DataFolder => {
    const warning = `data goes to ${dataFolder}: ${reason}; set KAFKA_LOG_DIRS to choose another folder`;
    return { folder: dataFolder, note: null, warning };
  };
  if (found.length === 0) return { folder: dataFolder, note: null, warning: null };
  if (found.length > 1) return stay(`volumes are mounted at ${found.join(" and ")}`);
  const [volume] = found as [string];
  // The volume's root may contain Kafka's data, or folders that belong to the file system.
  const folder = `${volume}/ottla`;
  if (facts.isFormatted(dataFolder) && !facts.isFormatted(folder))
    return stay(`this node already has its data there, although a volume is mounted at ${volume}`);
  if (!facts.isWritable(volume))
    return stay(
      `a volume is mounted at ${volume}, but this user cannot write there (in the image: 1000:1000)`,
    );
  return { folder, note: `data goes to ${folder}, since a volume is mounted at ${volume}`, warning: null };
}

interface ContainerRoles {
  readonly isBroker: boolean;
  readonly isController: boolean;
}

interface NamedPort {
  readonly name: string;
  readonly port: number;
}

/**
 * Returns the value of `listeners`. As with Kafka's images, a broker listens on all addresses at the ports
 * that it advertises, and a controller at the port where other nodes expect it. Throws ConfigError for
 * invalid addresses.
 */
function containerListeners({ isBroker, isController }: ContainerRoles, textOf: TextOf): string {
  const controllerNames = itemsOf(textOf("controller.listener.names") ?? "CONTROLLER");
  const addresses = parseListeners("advertised.listeners", itemsOf(textOf("advertised.listeners")));
  const isControllers = ({ name }: NamedPort): boolean =>
    controllerNames.some((one) => one.toUpperCase() === name);
  const advertised = addresses.filter((listener) => !isControllers(listener));
  const clients: NamedPort[] = advertised.length > 0 ? advertised : [{ name: "PLAINTEXT", port: 9092 }];
  const listeners = isBroker ? clients : [];
  if (isController) {
    const port = addresses.find(isControllers)?.port ?? knownControllerPort(textOf) ?? freePort(listeners);
    listeners.push({ name: controllerNames[0]!, port });
  }
  return listeners.map(({ name, port }) => `${name}://:${port}`).join(",");
}

/** The port at which the settings expect the controller. */
function knownControllerPort(textOf: TextOf): number | null {
  const id = Number(textOf("node.id") ?? textOf("broker.id"));
  const voters = parseVoters("controller.quorum.voters", itemsOf(textOf("controller.quorum.voters")));
  const voter = voters.find((one) => one.id === id);
  if (voter !== undefined) return voter.port;
  const setting = "controller.quorum.bootstrap.servers";
  const [server, ...more] = itemsOf(textOf(setting));
  return server === undefined || more.length > 0 ? null : parseHostPort(setting, server).port;
}

function freePort(taken: readonly NamedPort[]): number {
  let port = 9093;
  while (taken.some((one) => one.port === port)) port += 1;
  return port;
}

function itemsOf(text: string | null): string[] {
  return splitList(text ?? "");
}
