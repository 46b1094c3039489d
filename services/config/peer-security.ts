// core: which listener's protocol and stores the connections between nodes use. They never use SASL or ACLs,
// because Raft has to work before there is any metadata.
import { hasTls, type ListenerConfig, protocolOf } from "./listeners.ts";
import { ConfigError } from "./setting-types.ts";
import type { ConfigValues } from "./values.ts";

interface PeerSecurity {
  /** The listener whose `ssl.*` settings apply. Null: nodes talk in plain text. */
  readonly tlsListener: string | null;
  readonly warnings: readonly string[];
}

const bypass = "whoever reaches it can read and change everything, whatever the logins and ACLs say";

/** Throws ConfigError. */
export function peerSecurityOf(values: ConfigValues, clients: readonly ListenerConfig[]): PeerSecurity {
  const interBroker = values.need("security.inter.broker.protocol").toUpperCase();
  const name =
    values.get("controller.listener.names")?.[0]?.toUpperCase() ??
    values.get("inter.broker.listener.name")?.toUpperCase() ??
    clients.find((listener) => listener.name === interBroker)?.name;
  const protocol = name === undefined ? "PLAINTEXT" : protocolOf(values, name);
  const remedy =
    name === undefined
      ? "name an SSL listener in controller.listener.names or inter.broker.listener.name"
      : `map ${name} to SSL in listener.security.protocol.map`;
  if (protocol === "SASL_PLAINTEXT") {
    throw new ConfigError(
      `listener.security.protocol.map: nodes would talk to each other with the protocol of ${name}, ` +
        `SASL_PLAINTEXT, but they authenticate only with certificates; ${remedy}, or use a PLAINTEXT ` +
        "controller listener on a private network",
    );
  }
  const mode = values.need("ottla.peer.tls.mode");
  if (name !== undefined && hasTls(protocol)) {
    const warning =
      `the port for other nodes still accepts plain text: ${bypass}; ` +
      "remove ottla.peer.tls.mode once all nodes connect with TLS";
    return { tlsListener: name, warnings: mode === "require" ? [] : [warning] };
  }
  for (const setting of ["ottla.peer.tls.mode", "ottla.peer.principals"] as const) {
    if (values.isSet(setting) && values.entry(setting)?.text !== "")
      throw new ConfigError(`${setting} is set, but nodes do not use TLS with each other; ${remedy}`);
  }
  const expectsSecurity =
    clients.some((listener) => listener.protocol !== "PLAINTEXT") ||
    values.need("authorizer.class.name") ||
    interBroker !== "PLAINTEXT";
  const port = "the port for other nodes, which also carries replicated records,";
  const warning = `${port} has no TLS: ${bypass}; ${remedy}`;
  return { tlsListener: null, warnings: expectsSecurity ? [warning] : [] };
}
