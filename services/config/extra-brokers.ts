// core: the settings of a node's extra brokers (ottla.brokers.per.node). They inherit all settings of the
// first broker, except for the id, the role, the ports and the files that a broker writes.
import { hostText } from "../../base/text.ts";
import type { HostPort } from "./listeners.ts";
import { extraBrokersFolder, type NodeConfig } from "./node-config.ts";
import { ConfigError } from "./setting-types.ts";

const setting = "ottla.brokers.per.node";
const idStep = 1_000;
const portStep = 10;
const autoMax = 16;
const autoBytesPerBroker = 512 * 1024 * 1024;

export interface ExtraBroker {
  readonly id: number;
  /** They override the settings of the first broker. */
  readonly settings: Readonly<Record<string, string>>;
  /** The setting no longer includes this broker, but it still holds replicas. */
  readonly isSurplus: boolean;
}

export interface MachineFacts {
  /** The cores and memory that this process may use. */
  readonly cores: number;
  readonly memoryBytes: number;
  /** The ids of extra brokers whose folders hold replicas. */
  readonly idsWithReplicas: readonly number[];
}

/** Throws ConfigError. */
export function extraBrokersOf(config: NodeConfig, facts: MachineFacts): ExtraBroker[] {
  if (!config.isBroker) return [];
  const value = config.values.need(setting);
  const fitting = Math.min(facts.cores, Math.floor(facts.memoryBytes / autoBytesPerBroker), autoMax);
  const count = value === "auto" ? Math.max(1, fitting) : value;
  // Surplus brokers of such a node still start, so that they can be drained.
  if (count > 1 && config.nodeId >= idStep)
    throw new ConfigError(
      `${setting}=${value} needs a node.id below ${idStep}, but it is ${config.nodeId}: each extra ` +
        `broker adds ${idStep} to the id, so the ids could collide with those of node ` +
        `${config.nodeId % idStep}; set ${setting}=1, or give a new node an id below ${idStep}`,
    );
  const wanted = Array.from({ length: count - 1 }, (_, index) => index + 1);
  const stored = facts.idsWithReplicas.map((id) => storedIndex(config, id));
  const indexes = [...new Set([...wanted, ...stored])].sort((one, other) => one - other);
  if (indexes.length > 0) checkPorts(config, indexes);
  return indexes.map((index) => ({
    id: idOf(config, index),
    settings: settingsOf(config, index),
    isSurplus: index >= count,
  }));
}

function storedIndex({ nodeId }: NodeConfig, id: number): number {
  const index = (id - nodeId) / idStep;
  if (Number.isInteger(index) && index > 0) return index;
  throw new ConfigError(
    `the folder brokers/${id} in log.dirs holds replicas, but ${id} is not an extra broker of node ` +
      `${nodeId}; set the right node.id, or move the folder away`,
  );
}

function idOf({ nodeId, voters }: NodeConfig, index: number): number {
  const id = nodeId + idStep * index;
  const isVoter = index > 0 && voters.some((voter) => voter.id === id);
  if (!isVoter && id < 2 ** 31) return id;
  throw new ConfigError(
    `${setting}: an extra broker of node ${nodeId} would have the id ${id}, which ` +
      `${isVoter ? "a controller has" : "is too large"}; use node ids below ${idStep}`,
  );
}

/** Port 0 stands for any free port. */
function shifted(port: number, index: number): number {
  return port === 0 ? 0 : port + portStep * index;
}

function checkPorts(config: NodeConfig, indexes: readonly number[]): void {
  const { listeners, peerListener, peerAdvertised, httpListener, voters } = config;
  if (voters.some(({ port }) => port === 0))
    throw new ConfigError(
      `${setting}: extra brokers cannot find a controller on port 0; give it a fixed port`,
    );
  const advertised = listeners.map((one) => ({ host: one.advertisedHost, port: one.advertisedPort }));
  const bound = [...listeners, peerListener, ...(httpListener === null ? [] : [httpListener])];
  const registryPort = config.schemasListener?.port ?? 0;
  const taker = indexes.find((index) => bound.some(({ port }) => shifted(port, index) === registryPort));
  if (registryPort !== 0 && taker !== undefined)
    throw new ConfigError(
      `${setting}: each extra broker adds ${portStep} to every port, so broker ${idOf(config, taker)} ` +
        `would need port ${registryPort} of ottla.schemas.listener; choose another port for that`,
    );
  for (const addresses of [bound, [...advertised, peerAdvertised]]) {
    const owners = new Map<number, number>();
    for (const index of [0, ...indexes]) {
      for (const { port: first } of addresses.filter(({ port }) => port !== 0)) {
        const port = shifted(first, index);
        const owner = owners.get(port) ?? index;
        owners.set(port, index);
        if (owner === index && port <= 65_535) continue;
        const [problem, remedy] =
          owner === index
            ? ["is too high", "choose lower ports"]
            : [`broker ${idOf(config, owner)} has`, "choose ports that end in different digits"];
        throw new ConfigError(
          `${setting}: each extra broker adds ${portStep} to every port, so broker ${idOf(config, index)} ` +
            `would need port ${port}, which ${problem}; ${remedy}`,
        );
      }
    }
  }
}

function addressText({ host, port }: HostPort, index: number): string {
  return `${hostText(host)}:${shifted(port, index)}`;
}

function settingsOf(config: NodeConfig, index: number): Record<string, string> {
  const { listeners, httpListener, values } = config;
  const id = idOf(config, index);
  const folderIn = (logDir: string): string => `${extraBrokersFolder(logDir)}/${id}`;
  const auditFile = values.get("ottla.audit.log.file");
  return {
    "node.id": String(id),
    "broker.id": "",
    "process.roles": "broker",
    // A single node has no such setting: it is its own voter.
    "controller.quorum.voters": config.voters
      .map((one) => `${one.id}@${addressText(one, 0)}${one.directoryId ? `:${one.directoryId}` : ""}`)
      .join(","),
    listeners: listeners.map((one) => `${one.name}://${addressText(one, index)}`).join(","),
    "advertised.listeners": listeners
      .map(
        (one) =>
          `${one.name}://${addressText({ host: one.advertisedHost, port: one.advertisedPort }, index)}`,
      )
      .join(","),
    "ottla.peer.listener": addressText(config.peerListener, index),
    "ottla.peer.advertised.listener": addressText(config.peerAdvertised, index),
    ...(httpListener === null ? {} : { "ottla.http.listener": addressText(httpListener, index) }),
    // The first broker serves the schema registry for the whole node.
    ...(config.schemasListener === null ? {} : { "ottla.schemas.listener": "" }),
    "log.dirs": config.logDirs.map(folderIn).join(","),
    "metadata.log.dir": folderIn(config.metadataLogDir),
    ...(auditFile === null ? {} : { "ottla.audit.log.file": `${auditFile}.broker-${id}` }),
  };
}
