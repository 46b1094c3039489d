// core: the addresses where a node listens and those that it advertises, for clients and for other nodes.
//
// Kafka's brokers talk to each other on a client listener; Ottla's use gRPC on a port of its own. So the host
// that other nodes connect to comes from the inter-broker listener, and the port from the controller
// listener, if there is one.
import { type Uuid, uuidToBytes, zeroUuid } from "../../base/uuid.ts";
import { ConfigError } from "./setting-types.ts";
import type { ConfigValues, SettingName } from "./values.ts";

interface Listeners {
  /** Empty when the node is only a controller. */
  readonly clients: readonly ListenerConfig[];
  readonly peerListener: HostPort;
  /**
   * Returns the address that other nodes use. `voter` is this node's entry in the configured voters. Throws
   * ConfigError for an address that no node can connect to.
   */
  readonly peerAdvertised: (voter: HostPort | null) => HostPort;
}

/** Throws ConfigError. */
export function listenersOf(values: ConfigValues, { isBroker }: { isBroker: boolean }): Listeners {
  const { clients, controllers, controllerNames } = splitListeners(values);
  if (isBroker && clients.length === 0) {
    throw new ConfigError("listeners: a broker needs at least one listener for clients, and none is left");
  }
  const addresses = advertisedAddresses(values);
  const advertised = isBroker ? advertise(values, clients, { addresses, controllerNames }) : [];
  const base = interBrokerListener(values, advertised);
  const taken = [...clients, ...controllers].map(({ port }) => port);
  const { listener, isDerived } = peerListenerOf(values, { base, controller: controllers[0], taken });
  // The server.properties of Kafka 4 has the controller's advertised address there.
  const isOwnController = ({ name, host }: NamedAddress): boolean =>
    name === controllers[0]?.name && !isWildcard(host);
  const controller = addresses.find(isOwnController) ?? null;
  return {
    clients: advertised,
    peerListener: listener,
    peerAdvertised: (voter) =>
      peerAdvertisedOf(values, { known: voter ?? controller, listener, isDerived, base }),
  };
}

/** The host of a listener that has none. */
export function defaultHostOf(values: ConfigValues): string {
  return values.need("ottla.listener.default.host");
}

interface SplitListeners {
  readonly clients: readonly NamedAddress[];
  readonly controllers: readonly NamedAddress[];
  /** Includes listeners that only other nodes have. */
  readonly controllerNames: readonly string[];
}

function splitListeners(values: ConfigValues): SplitListeners {
  const all = parseListeners("listeners", values.need("listeners"), defaultHostOf(values));
  const controllerNames = (values.get("controller.listener.names") ?? []).map((name) => name.toUpperCase());
  const protocols = securityProtocols(values);
  const isController = ({ name }: NamedAddress): boolean => controllerNames.includes(name);
  const clients = all.filter((listener) => !isController(listener));
  for (const { name } of clients) {
    if (protocols.has(name)) continue;
    throw new ConfigError(
      `listeners: ${name} is not in listener.security.protocol.map; ` +
        `add ${name}:PLAINTEXT or ${name}:SASL_SSL there`,
    );
  }
  return { clients, controllers: all.filter(isController), controllerNames };
}

const knownProtocols = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] as const;
export type SecurityProtocol = (typeof knownProtocols)[number];

export function hasTls(protocol: SecurityProtocol): boolean {
  return protocol === "SSL" || protocol === "SASL_SSL";
}

export function hasSasl(protocol: SecurityProtocol): boolean {
  return protocol === "SASL_PLAINTEXT" || protocol === "SASL_SSL";
}

/** PLAINTEXT for a listener that the map lacks, which only a controller's listener may do. */
export function protocolOf(values: ConfigValues, listenerName: string): SecurityProtocol {
  return securityProtocols(values).get(listenerName.toUpperCase()) ?? "PLAINTEXT";
}

function securityProtocols(values: ConfigValues): Map<string, SecurityProtocol> {
  const setting = "listener.security.protocol.map";
  const known: readonly string[] = knownProtocols;
  const protocols = new Map<string, SecurityProtocol>(knownProtocols.map((name) => [name, name]));
  for (const item of values.need(setting)) {
    const [name, protocol, more] = item.toUpperCase().split(":");
    if (!name || !protocol || more !== undefined || !known.includes(protocol)) {
      throw new ConfigError(
        `${setting}: "${item}" must be NAME:PROTOCOL, the protocol one of ${known.join(", ")}`,
      );
    }
    protocols.set(name, protocol as SecurityProtocol);
  }
  return protocols;
}

function advertisedAddresses(values: ConfigValues): NamedAddress[] {
  const fallback = values.get("ottla.advertised.default.host") ?? defaultHostOf(values);
  return parseListeners("advertised.listeners", values.get("advertised.listeners") ?? [], fallback);
}

function advertise(
  values: ConfigValues,
  listeners: readonly NamedAddress[],
  from: { addresses: readonly NamedAddress[]; controllerNames: readonly string[] },
): ListenerConfig[] {
  const setting: SettingName = "advertised.listeners";
  const fallback = values.get("ottla.advertised.default.host");
  const { addresses, controllerNames } = from;
  for (const { name } of addresses) {
    if (controllerNames.includes(name) || listeners.some((listener) => listener.name === name)) continue;
    const names = listeners.map((listener) => listener.name).join(", ");
    throw new ConfigError(`${setting}: ${name} is not a client listener; the client listeners are ${names}`);
  }
  return listeners.map(({ name, host, port }) => {
    const address = addresses.find((one) => one.name === name) ?? { host, port };
    const advertisedHost = isWildcard(address.host) && fallback !== null ? fallback : address.host;
    if (isWildcard(advertisedHost)) {
      throw new ConfigError(
        `${setting}: clients cannot connect to ${advertisedHost}; set ${setting}=${name}://HOST:${port} ` +
          `to an address they can reach`,
      );
    }
    const protocol = protocolOf(values, name);
    return { name, protocol, host, port, advertisedHost, advertisedPort: address.port };
  });
}

// ---- Other nodes ----

/** Null on a node without client listeners, where these settings are meant for the brokers. */
function interBrokerListener(
  values: ConfigValues,
  listeners: readonly ListenerConfig[],
): ListenerConfig | null {
  const name = values.get("inter.broker.listener.name")?.toUpperCase() ?? null;
  if (name === null || listeners.length === 0) return listeners[0] ?? null;
  const found = listeners.find((listener) => listener.name === name);
  if (found !== undefined) return found;
  const names = listeners.map((listener) => listener.name).join(", ");
  throw new ConfigError(
    `inter.broker.listener.name: ${name} is not a client listener; the client listeners are ${names}`,
  );
}

interface PeerListener {
  readonly listener: HostPort;
  /** True when no setting gives the port, and it is the one after the inter-broker listener's. */
  readonly isDerived: boolean;
}

function peerListenerOf(
  values: ConfigValues,
  from: { base: ListenerConfig | null; controller: HostPort | undefined; taken: readonly number[] },
): PeerListener {
  const setting: SettingName = "ottla.peer.listener";
  const text = values.get(setting);
  if (text !== null)
    return { listener: parseHostPort(setting, text, defaultHostOf(values)), isDerived: false };
  const { base, controller, taken } = from;
  if (controller !== undefined)
    return { listener: { host: controller.host, port: controller.port }, isDerived: false };
  if (base === null) {
    throw new ConfigError(
      "ottla.peer.listener is not set; a node without client listeners needs it, as host:port",
    );
  }
  let port = base.port === 0 ? 0 : base.port + 1;
  while (port !== 0 && taken.includes(port)) port += 1;
  return { listener: { host: base.host, port }, isDerived: true };
}

/** `known`: the address from this node's entry among the voters, or its advertised controller listener. */
function peerAdvertisedOf(
  values: ConfigValues,
  options: PeerListener & { known: HostPort | null; base: ListenerConfig | null },
): HostPort {
  const setting: SettingName = "ottla.peer.advertised.listener";
  const text = values.get(setting);
  const { listener, isDerived, base, known } = options;
  const address = text !== null ? parseHostPort(setting, text) : (known ?? listener);
  if (text === null && known === null && base !== null && (isDerived || isWildcard(address.host)))
    return { host: base.advertisedHost, port: listener.port };
  const fallback = values.get("ottla.advertised.default.host");
  const host = isWildcard(address.host) ? (fallback ?? address.host) : address.host;
  if (isWildcard(host)) {
    throw new ConfigError(
      `${setting}: other nodes cannot connect to ${host}; set it to a host:port they can reach`,
    );
  }
  return { host, port: address.port };
}

const loopback = "127.0.0.1";

export interface HostPort {
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
}

export interface ListenerConfig {
  readonly name: string;
  readonly protocol: SecurityProtocol;
  readonly host: string;
  readonly port: number;
  readonly advertisedHost: string;
  /** 0: the port that the listener really has. */
  readonly advertisedPort: number;
}

export interface VoterConfig {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  /** Null when the configuration does not name the directory. */
  readonly directoryId: Uuid | null;
}

interface NamedAddress extends HostPort {
  readonly name: string;
}

/** Parses "host:port" or "[v6]:port". `defaultHost` is used when there is no host. */
export function parseHostPort(setting: string, text: string, defaultHost = loopback): HostPort {
  const found = /^(?:\[([^\]]*)\]|([^:]*)):(\d+)$/.exec(text);
  const port = found === null ? -1 : Number(found[3]);
  if (found === null || port > 65_535) {
    throw new ConfigError(`${setting}: "${text}" is not an address; use host:port, with a port up to 65535`);
  }
  return { host: found[1] || found[2] || defaultHost, port };
}

/** Parses NAME://host:port items with unique names. `defaultHost` is used when there is no host. */
export function parseListeners(
  setting: string,
  items: readonly string[],
  defaultHost = loopback,
): NamedAddress[] {
  const listeners = items.map((item) => {
    const found = /^([A-Za-z0-9_-]+):\/\/(.*)$/.exec(item);
    if (found === null) {
      throw new ConfigError(`${setting}: "${item}" is not a listener; it must be NAME://host:port`);
    }
    return { name: found[1]!.toUpperCase(), ...parseHostPort(setting, found[2]!, defaultHost) };
  });
  for (const { name } of listeners) {
    if (listeners.filter((other) => other.name === name).length > 1) {
      throw new ConfigError(`${setting}: the name ${name} appears twice; listener names must be unique`);
    }
  }
  return listeners;
}

function parseVoter(setting: string, item: string): VoterConfig {
  const found = /^(\d+)@(.+)$/.exec(item);
  const refuse = (): ConfigError =>
    new ConfigError(
      `${setting}: "${item}" is not a voter; it must be id@host:port or id@host:port:directoryId`,
    );
  if (found === null) throw refuse();
  const rest = found[2]!;
  const withDirectory = /^(.*:\d+):([^:\]]+)$/.exec(rest);
  const directoryId: Uuid | null = withDirectory?.[2] ?? null;
  if (directoryId !== null && uuidToBytes(directoryId) === null) throw refuse();
  return { id: Number(found[1]), ...parseHostPort(setting, withDirectory?.[1] ?? rest), directoryId };
}

export function parseVoters(setting: string, items: readonly string[]): VoterConfig[] {
  const voters = items.map((item) => parseVoter(setting, item));
  for (const { id } of voters) {
    if (voters.filter((other) => other.id === id).length > 1) {
      throw new ConfigError(`${setting}: voter ${id} comes twice`);
    }
  }
  return voters;
}

/** Whether a node can listen on this address, but others cannot connect to it. */
function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}

const setting = "controller.quorum.voters";
const remedy = `name the controllers in ${setting} (KAFKA_CONTROLLER_QUORUM_VOTERS), as id@host:port each`;

interface ThisNode {
  readonly nodeId: number;
  readonly isController: boolean;
  readonly listeners: Listeners;
  readonly isMember: boolean;
}

/** Returns this node's entry among the configured voters. */
export function configuredVoter(values: ConfigValues, nodeId: number): HostPort | null {
  return parseVoters(setting, values.get(setting) ?? []).find(({ id }) => id === nodeId) ?? null;
}

/** Throws ConfigError. */
export function votersOf(values: ConfigValues, node: ThisNode): VoterConfig[] {
  const { nodeId, isController, listeners } = node;
  const voters = parseVoters(setting, values.get(setting) ?? []);
  // No directory has the zero id, so this entry cannot vote. Extra brokers ask it for the real voters.
  if (voters.length === 0 && node.isMember)
    return [{ id: nodeId, ...listeners.peerAdvertised(null), directoryId: zeroUuid }];
  if (voters.length === 0) {
    refuseOneOfSeveral(values, node);
    if (!isController) {
      throw new ConfigError(`${setting} is not set; a node that is not a controller needs it: ${remedy}`);
    }
    const { host, port } = listeners.peerListener;
    return [{ id: nodeId, host: isWildcard(host) ? "127.0.0.1" : host, port, directoryId: null }];
  }
  // A controller that is not one of the voters follows them until it is added.
  const isVoter = voters.some(({ id }) => id === nodeId);
  if (isVoter && !isController) {
    throw new ConfigError(
      `${setting}: node ${nodeId} is a voter, but process.roles has no controller; add it there, or take ` +
        `it off the voters`,
    );
  }
  return voters;
}

/** Without voters, each of several nodes would be a cluster of its own. */
function refuseOneOfSeveral(values: ConfigValues, { nodeId, listeners }: ThisNode): void {
  const servers = values.get("controller.quorum.bootstrap.servers") ?? [];
  if (servers.length > 1) {
    throw new ConfigError(
      `${setting} is not set, and controller.quorum.bootstrap.servers names ${servers.length} servers; ` +
        remedy,
    );
  }
  if (servers.length === 1 && !isThisNode(values, servers[0]!, listeners)) {
    throw new ConfigError(
      `${setting} is not set, and controller.quorum.bootstrap.servers names ${servers[0]}, which does not ` +
        `look like this node; ${remedy}`,
    );
  }
  if (values.get("zookeeper.connect") && nodeId > 1) {
    throw new ConfigError(
      `${setting} is not set, and this is node ${nodeId}, which zookeeper.connect would have made one of ` +
        `several; there is no ZooKeeper: ${remedy}`,
    );
  }
}

function isThisNode(values: ConfigValues, server: string, listeners: Listeners): boolean {
  const { clients, peerListener } = listeners;
  const requested = parseHostPort("controller.quorum.bootstrap.servers", server);
  const advertised = listeners.peerAdvertised(null);
  const hosts = [
    "localhost",
    "127.0.0.1",
    "::1",
    "0.0.0.0",
    // In a container this is its name.
    values.get("ottla.advertised.default.host"),
    peerListener.host,
    advertised.host,
    ...clients.flatMap(({ host, advertisedHost }) => [host, advertisedHost]),
  ];
  const isOwnHost = hosts.some((host) => host?.toLowerCase() === requested.host.toLowerCase());
  return (
    isOwnHost && [peerListener.port, advertised.port].some((port) => port === 0 || port === requested.port)
  );
}
