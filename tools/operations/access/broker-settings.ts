// core: reads listeners and the authorizer's settings from what a broker of Ottla or Apache Kafka describes.
import { parseSuperUsers } from "../../../proto/security/authorizer.ts";
import { type TlsStatus, tlsStatusName } from "../../../proto/security/tls-status.ts";

/** Null for a value that the broker hides. A setting without a value is missing. */
export type BrokerSettings = ReadonlyMap<string, string | null>;

interface DescribedSetting {
  readonly name: string;
  readonly value: string | null;
  readonly source: string;
  readonly isSensitive: boolean;
}

export function brokerSettingsOf(configs: readonly DescribedSetting[]): BrokerSettings {
  const set = configs.filter(({ value, isSensitive, source }) =>
    value === null ? isSensitive && source !== "default" : value !== "",
  );
  return new Map(set.map(({ name, value }) => [name, value]));
}

function itemsOf(text: string | null | undefined, separator = ","): string[] {
  return (text ?? "")
    .split(separator)
    .map((item) => item.trim())
    .filter((item) => item !== "");
}

export interface AuthorizerSettings {
  readonly isOn: boolean;
  /** False without an authorizer, and in audit mode. */
  readonly isEnforced: boolean;
  /** Null if hidden: Apache Kafka hides this setting and the next. */
  readonly superUsers: readonly string[] | null;
  readonly allowIfNoAcl: boolean | null;
}

export function authorizerSettings(settings: BrokerSettings): AuthorizerSettings {
  const isOn = settings.has("authorizer.class.name");
  const superUsers = settings.get("super.users");
  const allowIfNoAcl = settings.get("allow.everyone.if.no.acl.found");
  return {
    isOn,
    isEnforced: isOn && settings.get("ottla.authorizer.mode")?.toLowerCase() !== "audit",
    superUsers: superUsers === null ? null : parseSuperUsers(superUsers ?? ""),
    allowIfNoAcl: allowIfNoAcl === null ? null : allowIfNoAcl?.toLowerCase() === "true",
  };
}

/** Null for a broker without TLS, for older releases and for Apache Kafka. */
export function tlsStatusOf(settings: BrokerSettings): TlsStatus | null {
  return JSON.parse(settings.get(tlsStatusName) ?? "null");
}

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export interface DescribedListener extends Endpoint {
  readonly name: string;
  readonly protocol: string | null;
  readonly isForClients: boolean;
  readonly advertised: Endpoint;
}

function endpointOf(text: string): Endpoint {
  const at = text.lastIndexOf(":");
  return { host: text.slice(0, at).replace(/^\[(.*)\]$/, "$1"), port: Number(text.slice(at + 1)) };
}

function endpointsIn(text: string | null | undefined): Map<string, Endpoint> {
  const parts = itemsOf(text).map((item) => item.split("://"));
  return new Map(parts.map(([name = "", address = ""]) => [name.toUpperCase(), endpointOf(address)]));
}

const controllerNames = (settings: BrokerSettings): string[] =>
  itemsOf(settings.get("controller.listener.names")?.toUpperCase());

/** A controller listener that the map leaves out is PLAINTEXT. */
function protocolOf(settings: BrokerSettings, name: string): string | null {
  const pairs = itemsOf(settings.get("listener.security.protocol.map")?.toUpperCase());
  const mapped = pairs.map((pair) => itemsOf(pair, ":")).find(([listener]) => listener === name)?.[1];
  return mapped ?? (controllerNames(settings).includes(name) ? "PLAINTEXT" : null);
}

/** Apache Kafka has no such setting, and binds to all interfaces. */
const defaultHost = (settings: BrokerSettings): string =>
  settings.get("ottla.listener.default.host") ?? "0.0.0.0";

export function listenersOf(settings: BrokerSettings): DescribedListener[] {
  const advertised = endpointsIn(settings.get("advertised.listeners"));
  return [...endpointsIn(settings.get("listeners"))].map(([name, given]) => {
    const own = { host: given.host || defaultHost(settings), port: given.port };
    return {
      name,
      ...own,
      protocol: protocolOf(settings, name),
      isForClients: !controllerNames(settings).includes(name),
      advertised: advertised.get(name) ?? own,
    };
  });
}

/** Where other nodes connect: the controller listener or, without one, the inter-broker listener. */
export function peerListenerOf(settings: BrokerSettings): Pick<DescribedListener, "protocol" | "host"> {
  const listeners = listenersOf(settings);
  const named = settings.get("inter.broker.listener.name") ?? settings.get("security.inter.broker.protocol");
  const name = controllerNames(settings)[0] ?? named?.toUpperCase();
  const listener = listeners.find((one) => one.name === name);
  // A node that is only a broker has a controller listener's name, but not the listener.
  const isKnown = name !== undefined && (listener !== undefined || controllerNames(settings).length > 0);
  const own = settings.get("ottla.peer.listener");
  const host = typeof own === "string" ? endpointOf(own).host : (listener ?? listeners[0])?.host;
  return {
    protocol: isKnown ? protocolOf(settings, name) : "PLAINTEXT",
    host: host || defaultHost(settings),
  };
}

export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127\.\d+\.\d+\.\d+$/.test(host);
}
