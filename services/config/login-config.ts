// core: derives the SASL configuration of each listener. A setting that cannot be honoured causes a
// ConfigError, because ignoring it could let in someone whom the operator meant to keep out.
import { FormatError } from "../../base/formats/format-error.ts";
import { type JaasEntry, parseJaas, parseJaasFile } from "../../base/formats/jaas.ts";
import type { ScramMechanism } from "../../proto/security/scram-credential.ts";
import { hasSasl, type ListenerConfig } from "./listeners.ts";
import { ConfigError } from "./setting-types.ts";
import { type ConfigValues, type ListenerValues, listenerPrefixes, type SettingName } from "./values.ts";

export interface OAuthConfig {
  readonly jwksUrl: string;
  /** The name under which `jwksUrl` was set. */
  readonly jwksSetting: string;
  readonly refreshMs: number;
  readonly issuer: string;
  readonly audiences: readonly string[];
  readonly allowsMissingAudience: boolean;
  readonly clockSkewSeconds: number;
  readonly subjectClaim: string;
}

export type MechanismConfig = { readonly lifetimeMs: number } & (
  | { readonly name: ScramMechanism }
  /** A function, so that printing the configuration shows no password. */
  | { readonly name: "PLAIN"; readonly passwords: () => ReadonlyMap<string, string> }
  | { readonly name: "OAUTHBEARER"; readonly oauth: OAuthConfig }
);

export interface SaslConfig {
  readonly mechanisms: readonly MechanismConfig[];
  readonly frameBytesMax: number;
}

const supported = ["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER"] as const;
type MechanismName = (typeof supported)[number];

const kafka = "org.apache.kafka.common.security.";
const plainModule = `${kafka}plain.PlainLoginModule`;
const loginModules = [
  plainModule,
  `${kafka}scram.ScramLoginModule`,
  `${kafka}oauthbearer.OAuthBearerLoginModule`,
  // It belongs to GSSAPI, which is never offered.
  "com.sun.security.auth.module.Krb5LoginModule",
];

/** The classes whose behaviour is built in. */
const builtIn = {
  "principal.builder.class": [`${kafka}authenticator.DefaultKafkaPrincipalBuilder`],
  "sasl.server.callback.handler.class": [
    `${kafka}plain.internals.PlainServerCallbackHandler`,
    `${kafka}scram.internals.ScramServerCallbackHandler`,
    `${kafka}oauthbearer.OAuthBearerValidatorCallbackHandler`,
    `${kafka}oauthbearer.secured.OAuthBearerValidatorCallbackHandler`,
  ],
  "sasl.oauthbearer.jwt.validator.class": [
    `${kafka}oauthbearer.DefaultJwtValidator`,
    `${kafka}oauthbearer.BrokerJwtValidator`,
  ],
} as const;

/** By the name of the listener; only those with SASL. Throws ConfigError. */
export function saslConfigsOf(
  values: ConfigValues,
  listeners: readonly ListenerConfig[],
): Map<string, SaslConfig> {
  const configs = new Map<string, SaslConfig>();
  const controllerNames = values.get("controller.listener.names") ?? [];
  const names = [...listeners.map(({ name }) => name), ...controllerNames];
  for (const name of names) refuseForeignClass(values.ofListener(name), "principal.builder.class");
  for (const { name, protocol } of listeners) {
    if (!hasSasl(protocol)) continue;
    const mechanisms = mechanismNames(values, name).map((one) => mechanismConfig(values, name, one));
    const frameBytesMax = values.ofListener(name).need("sasl.server.max.receive.size");
    configs.set(name, { mechanisms, frameBytesMax });
  }
  // A controller often shares its file with the brokers.
  if (listeners.length > 0) warnOfUnused(values, { names, hasSasl: configs.size > 0 });
  return configs;
}

function mechanismNames(values: ConfigValues, listener: string): MechanismName[] {
  const own = values.ofListener(listener);
  const setting = own.nameOf("sasl.enabled.mechanisms");
  const given = [...new Set(own.need("sasl.enabled.mechanisms").map((name) => name.toUpperCase()))];
  const remedy = `choose from ${supported.join(", ")}`;
  const unknown = given.find((name) => name !== "GSSAPI" && !supported.includes(name as MechanismName));
  if (unknown !== undefined) throw new ConfigError(`${setting}: ${unknown} is not supported; ${remedy}`);
  const usable = given.filter((name) => name !== "GSSAPI") as MechanismName[];
  if (usable.length === 0) {
    const why = given.length === 0 ? "it is empty" : "Kerberos (GSSAPI, the default) is not supported";
    throw new ConfigError(`${setting}: the listener ${listener} needs a mechanism, and ${why}; ${remedy}`);
  }
  if (usable.length < given.length)
    values.warnings.push(`${setting}: ${listener} does not offer GSSAPI, because Kerberos is not supported`);
  return usable;
}

function mechanismConfig(values: ConfigValues, listener: string, name: MechanismName): MechanismConfig {
  const own = values.ofListener(listener, name);
  refuseForeignClass(own, "sasl.server.callback.handler.class");
  const { origin, entries } = jaasOf(values, own, listener);
  const foreign = entries.find(({ module }) => !loginModules.includes(module));
  if (foreign !== undefined) {
    // Anything but a class name may be a misplaced password.
    const module = /^(\w+\.){2,}\w+Module$/.test(foreign.module) ? ` ${foreign.module}` : "";
    const known = loginModules.slice(0, 3).join(", ");
    throw new ConfigError(`${origin}: the login module${module} is not supported; use one of ${known}`);
  }
  const lifetimeMs = own.need("connections.max.reauth.ms");
  if (name === "OAUTHBEARER") return { name, lifetimeMs, oauth: oauthOf(own, listener) };
  if (name !== "PLAIN") return { name, lifetimeMs };
  const passwords = plainUsers(origin, entries);
  return { name, lifetimeMs, passwords: () => passwords };
}

function refuseForeignClass(own: ListenerValues, setting: keyof typeof builtIn): void {
  const name = own.get(setting);
  if (name === null || (builtIn[setting] as readonly string[]).includes(name)) return;
  throw new ConfigError(
    `${own.nameOf(setting)}: Ottla cannot load the Java class ${name}; remove the setting to use the ` +
      "built-in behaviour (docs/operate/security/logins.md)",
  );
}

function jaasOf(values: ConfigValues, own: ListenerValues, listener: string) {
  const text = own.get("sasl.jaas.config");
  const path = values.get("ottla.sasl.jaas.file");
  const origin = text !== null ? own.nameOf("sasl.jaas.config") : `the JAAS file ${path}`;
  try {
    if (text !== null || path === null) return { origin, entries: text === null ? [] : parseJaas(text) };
    const sections = parseJaasFile(values.readFile(path, "ottla.sasl.jaas.file"));
    const section = `${listener.toLowerCase()}.KafkaServer`;
    const entries = sections.get(section) ?? sections.get("KafkaServer");
    // The file may be for other listeners, or hold only the login of Kafka's tools.
    if (entries === undefined) values.warnings.push(`${origin} has no section KafkaServer or ${section}`);
    return { origin, entries: entries ?? [] };
  } catch (error) {
    throw error instanceof FormatError ? new ConfigError(`${origin}: ${error.message}`) : error;
  }
}

/** `username` and `password` are the login of Kafka's brokers to each other, which Ottla's do not need. */
function plainUsers(origin: string, entries: readonly JaasEntry[]): Map<string, string> {
  const users = new Map<string, string>();
  for (const { options } of entries.filter(({ module }) => module === plainModule)) {
    for (const [key, password] of options) {
      if (!key.startsWith("user_")) continue;
      if (password === "") throw new ConfigError(`${origin}: ${key} has an empty password`);
      if (!users.has(key.slice(5))) users.set(key.slice(5), password);
    }
  }
  return users;
}

function oauthOf(own: ListenerValues, listener: string): OAuthConfig {
  refuseForeignClass(own, "sasl.oauthbearer.jwt.validator.class");
  const url = "sasl.oauthbearer.jwks.endpoint.url";
  const issuer = "sasl.oauthbearer.expected.issuer";
  const audience = "sasl.oauthbearer.expected.audience";
  const allowance = "ottla.oauthbearer.allow.missing.audience";
  const allowsMissingAudience = own.need(allowance);
  const missing = ([url, issuer, audience] as const).filter(
    (name) => !own.get(name)?.length && !(name === audience && allowsMissingAudience),
  );
  if (missing.length > 0) {
    throw new ConfigError(
      `OAUTHBEARER on the listener ${listener} needs ${missing.join(" and ")}; tokens are never accepted ` +
        "without a signature, or from any issuer or for any audience" +
        (missing.includes(audience) ? `. If the provider's tokens have no aud, set ${allowance}=true` : ""),
    );
  }
  const parsed = URL.parse(own.need(url));
  const isLocal = parsed?.protocol === "http:" && /^(localhost|127\.0\.0\.1|\[::1\])$/.test(parsed.hostname);
  if (parsed === null || !(isLocal || parsed.protocol === "https:" || parsed.protocol === "file:")) {
    throw new ConfigError(
      `${own.nameOf(url)}: it must be an https: or file: URL; over plain HTTP, anyone on the way could ` +
        "replace the keys",
    );
  }
  if (parsed.username !== "" || parsed.password !== "")
    throw new ConfigError(`${own.nameOf(url)}: the URL must not contain a user name or password`);
  return {
    jwksUrl: parsed.href,
    jwksSetting: own.nameOf(url),
    refreshMs: own.need("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
    issuer: own.need(issuer),
    audiences: own.get(audience) ?? [],
    allowsMissingAudience,
    clockSkewSeconds: own.need("sasl.oauthbearer.clock.skew.seconds"),
    subjectClaim: own.need("sasl.oauthbearer.sub.claim.name"),
  };
}

/** Settings that look as if they protected something, and do not. */
function warnOfUnused(values: ConfigValues, listeners: { names: string[]; hasSasl: boolean }): void {
  // The HTTP port takes its stores from listener.name.http.
  const scopes = [...listeners.names, "http"].flatMap((name) => [
    name,
    ...[...supported, "GSSAPI"].map((mechanism) => `${name}.${mechanism}`),
  ]);
  const prefixes = scopes.flatMap(listenerPrefixes);
  for (const { definition, source } of values.entries()) {
    const { name } = definition;
    if (source === "default") continue;
    const prefixed = name.startsWith("listener.name.");
    const isKnown = (prefix: string): boolean =>
      name.startsWith(prefix) && values.entry(name.slice(prefix.length) as SettingName) !== null;
    if (prefixed && !prefixes.some(isKnown)) {
      const names = listeners.names.join(", ");
      values.warnings.push(
        `${name} has no effect: no such listener or mechanism; the listeners are ${names}`,
      );
    } else if (!listeners.hasSasl && /(^|\.)sasl\./.test(name)) {
      values.warnings.push(
        `${name} has no effect: no listener asks for a login; use SASL_SSL in listener.security.protocol.map`,
      );
    }
  }
}
