// core: decides with which TLS settings and login a task's client connects.
//
// Settings are applied in layers: the worker's own, its `producer.*` (or `consumer.*`, `admin.*`), and the
// connector's overrides. Each layer was written for one cluster, and its login and client key are used only
// there. A connector that changes any security setting also loses the inherited login, because it could
// otherwise have the password sent without TLS, or to a token endpoint of its choice.
import {
  asError,
  type ConnectionOptions,
  connectionFromProperties,
  isSecurityProperty,
  parseBootstrap,
  withSchemeOf,
} from "../../client/core.ts";
import { orElse } from "../errors.ts";
import type { Config } from "../options.ts";

export const defaultBootstrap = "127.0.0.1:9092";

/** Empty if the worker's connection applies unchanged. */
export type ClientSecurity = Partial<Pick<ConnectionOptions, "ssl" | "sasl">>;

export interface SecurityFinding {
  readonly security: ClientSecurity;
  readonly problem: readonly [key: string, message: string] | null;
}

interface Layer {
  readonly prefix: string;
  /** Without the prefix. */
  readonly properties: ReadonlyMap<string, string>;
  readonly bootstrap: string;
}

/** Settings that belong together. A layer that changes one of them inherits none of the others. */
const login = /^sasl\.(?!mechanisms?$)/;
const identity = /^ssl\.(keystore|key|certificate)\./;
const families = [login, identity, /^ssl\.(truststore|ca)\./, /^sasl\.mechanisms?$/];

/** What a client of another cluster inherits. With the protocol it fails, rather than connect without TLS. */
const portable = /^(security\.protocol$|sasl\.mechanisms?$|ssl\.(truststore|ca)\.)/;

const isOfConnector = ({ prefix }: Layer): boolean => prefix.endsWith(".override.");

/** Spaces can be part of a secret. The line break that ends a secret's file is not. */
const trimmed = (key: string, value: string): string =>
  /\.(password|secret)$/.test(key) ? value.replace(/\r?\n$/, "") : value.trim();

function layerOf(config: Config, prefix: string, inheritedBootstrap: string): Layer {
  const entries = Object.entries(config)
    .filter(([key]) => key.startsWith(prefix) && isSecurityProperty(key.slice(prefix.length)))
    .map(([key, value]) => [key.slice(prefix.length), trimmed(key, value)] as const);
  const bootstrap = config[`${prefix}bootstrap.servers`] ?? inheritedBootstrap;
  return { prefix, properties: new Map(entries), bootstrap };
}

/** Every address must belong to the cluster: a single foreign one would receive the login. */
function isWithin(bootstrap: string, cluster: string): boolean {
  const addresses = (list: string): Set<string> =>
    new Set(parseBootstrap(list).map(({ host, port }) => `${host.toLowerCase()}:${port}`));
  // The client's own check reports a malformed list.
  return bootstrap === cluster || orElse(() => addresses(bootstrap).isSubsetOf(addresses(cluster)), false);
}

/** `withheld` is true if a login was not inherited. */
function merge(layers: readonly Layer[], bootstrap: string) {
  const properties = new Map<string, string>();
  let withheld = false;
  for (const layer of layers) {
    const isSameCluster = isWithin(bootstrap, layer.bootstrap);
    const own = [...layer.properties].filter(([name]) => isSameCluster || portable.test(name));
    withheld ||= !isSameCluster && layer.properties.keys().some((name) => login.test(name));
    const changed = own.filter(([name, value]) => properties.get(name) !== value).map(([name]) => name);
    const dropped = families.filter((family) => changed.some((name) => family.test(name)));
    if (isOfConnector(layer) && changed.length > 0 && !dropped.includes(login)) {
      dropped.push(login);
      withheld ||= properties.keys().some((name) => login.test(name));
    }
    for (const name of properties.keys()) if (dropped.some((one) => one.test(name))) properties.delete(name);
    for (const [name, value] of own) properties.set(name, value);
  }
  return { properties, withheld };
}

function resolve(
  layers: readonly Layer[],
  bootstrap: string,
  onWarning?: (message: string) => void,
): SecurityFinding {
  const { properties, withheld } = merge(layers, bootstrap);
  try {
    const { ssl = false, sasl = null } = connectionFromProperties(properties, undefined, onWarning);
    return { security: { ssl, sasl }, problem: null };
  } catch (error) {
    const { message } = asError(error);
    const culprit = layers.findLast(
      (layer, at) => layer.properties.size > 0 || layer.bootstrap !== layers[at - 1]?.bootstrap,
    )!;
    const names = [...culprit.properties.keys()];
    const name = names.find((one) => message.startsWith(one)) ?? names[0] ?? "bootstrap.servers";
    const key = culprit.prefix + name;
    const text = message.startsWith(name) ? culprit.prefix + message : `${key}: ${message}`;
    const note = withheld
      ? `. The worker's login is not used with other bootstrap.servers or other security settings, so give ` +
        `this client its own in ${culprit.prefix}sasl.*`
      : "";
    return { security: { ssl: false, sasl: null }, problem: [key, text + note] };
  }
}

/** The file that a client reads because of this setting, which may have a prefix. Empty if there is none. */
export function filesOfSetting(key: string, value: string): string[] {
  const text = value.trim();
  if (key.endsWith("sasl.oauthbearer.token.endpoint.url"))
    return text.startsWith("file:") ? [text.replace(/^file:(\/\/)?/, "")] : [];
  return text === "" ? [] : [text];
}

/** The worker's `security.protocol`, `ssl.*` and `sasl.*`. A program may add what they leave off. */
export function workerSecurity(worker: Config, onWarning?: (message: string) => void): SecurityFinding {
  const layer = layerOf(worker, "", defaultBootstrap);
  const { security, problem } = resolve([layer], layer.bootstrap, onWarning);
  const { ssl, sasl } = security;
  return { security: { ...(ssl && { ssl }), ...(sasl && { sasl }) }, problem };
}

/** For a task's producer or consumer, and for the admin client that works in the same cluster. */
export function taskSecurity(
  worker: Config,
  connector: Config,
  kind: "producer" | "consumer",
): { readonly client: SecurityFinding; readonly admin: SecurityFinding; readonly bootstrap: string } {
  const base = layerOf(worker, "", defaultBootstrap);
  const ofKind = layerOf(worker, `${kind}.`, base.bootstrap);
  const override = layerOf(connector, `${kind}.override.`, ofKind.bootstrap);
  const { bootstrap } = override;
  const ifHere = (layer: Layer): Layer[] =>
    layer.properties.size > 0 && isWithin(bootstrap, layer.bootstrap) ? [layer] : [];
  const securityOf = (...layers: Layer[]): SecurityFinding =>
    isWithin(bootstrap, base.bootstrap) && layers.every(({ properties }) => properties.size === 0)
      ? { security: {}, problem: null }
      : resolve([base, ...layers], bootstrap);
  const admin = ifHere(layerOf(worker, "admin.", base.bootstrap));
  const adminOverride = ifHere(layerOf(connector, "admin.override.", bootstrap));
  return {
    client: securityOf(ofKind, override),
    admin: securityOf(ofKind, ...admin, override, ...adminOverride),
    // An override that inherits the login must also inherit the TLS that a scheme asks for.
    bootstrap: [base, ofKind]
      .filter((layer) => layer.bootstrap !== bootstrap && isWithin(bootstrap, layer.bootstrap))
      .reduce((addresses, layer) => withSchemeOf(layer, addresses), bootstrap),
  };
}
