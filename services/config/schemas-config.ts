// core: derives the listener of the schema registry from a broker's settings.
import {
  defaultHostOf,
  type HostPort,
  hasSasl,
  hasTls,
  type ListenerConfig,
  parseHostPort,
} from "./listeners.ts";
import { ConfigError } from "./setting-types.ts";
import type { ConfigValues } from "./values.ts";

export interface SchemasListener extends HostPort {
  /** An empty host stands for that of the client's Kafka listener, and port 0 for the bound port. */
  readonly advertised: HostPort;
  /** The Kafka listener whose TLS and logins apply. */
  readonly securedLike: ListenerConfig;
  /** The names of the open Kafka listeners whose clients may keep using plain HTTP. Usually none. */
  readonly plainFor: readonly string[];
}

/** Null if this node does not serve the registry. Throws ConfigError. */
export function schemasListenerOf(
  values: ConfigValues,
  listeners: readonly ListenerConfig[],
): SchemasListener | null {
  const text = values.get("ottla.schemas.listener");
  // Nodes that are only controllers may share a file with brokers.
  if (!text || listeners.length === 0) return null;
  const bound = parseHostPort("ottla.schemas.listener", text, defaultHostOf(values));
  const given = values.get("ottla.schemas.advertised.listener");
  const { host, port } = given
    ? parseHostPort("ottla.schemas.advertised.listener", given, "")
    : { host: bound.host, port: 0 };
  const securedLike = securityListenerOf(values, listeners);
  // A certificate has the names that are advertised to Kafka clients, and seldom the bound address.
  const isShared = !given && listeners.every((listener) => listener.host === host);
  const advertised = { host: isShared || host === "0.0.0.0" || host === "::" ? "" : host, port };
  return { ...bound, advertised, securedLike, plainFor: plainListenersOf(values, listeners) };
}

/** The registry must not stay open by oversight once the last open listener is gone. */
function plainListenersOf(values: ConfigValues, listeners: readonly ListenerConfig[]): string[] {
  if (!values.need("ottla.schemas.allow.plaintext")) return [];
  const names = listeners.filter(({ protocol }) => protocol === "PLAINTEXT").map(({ name }) => name);
  if (names.length > 0) return names;
  throw new ConfigError(
    "ottla.schemas.allow.plaintext would leave the schema registry open, although this broker has no " +
      "PLAINTEXT listener any more; remove the setting",
  );
}

function securityListenerOf(values: ConfigValues, listeners: readonly ListenerConfig[]): ListenerConfig {
  const setting = "ottla.schemas.security.listener.name";
  const wanted = values.get(setting);
  if (wanted) {
    const found = listeners.find(({ name }) => name === wanted.toUpperCase());
    if (found !== undefined) return found;
    const names = listeners.map(({ name }) => name).join(", ");
    throw new ConfigError(`${setting}: the value is "${wanted}"; it must be one of the listeners ${names}`);
  }
  // Requiring a login counts for more than encryption.
  const strength = ({ name, protocol }: ListenerConfig): number => {
    const clientAuth = protocol === "SSL" ? values.ofListener(name).need("ssl.client.auth") : "none";
    const login = hasSasl(protocol) || clientAuth === "required" ? 2 : clientAuth === "requested" ? 1 : 0;
    return 4 * login + 2 * Number(hasTls(protocol)) + Number(hasSasl(protocol));
  };
  return listeners.toSorted((one, other) => strength(other) - strength(one))[0]!;
}
