// core: the settings that restrict who gets in, and the checks that find those which were meant to and do
// not. Without one of them a listener still works, so nobody would notice that it is more open than intended.

import { editDistance } from "../../base/nearest-name.ts";
import { standardAuthorizer } from "./authorizer-settings.ts";
import { hasSasl, type ListenerConfig } from "./listeners.ts";
import { ConfigError } from "./setting-types.ts";
import { type ConfigValues, listenerPrefixes } from "./values.ts";

const restrictions: readonly string[] = [
  "authorizer.class.name",
  "connections.max.reauth.ms",
  "principal.builder.class",
  "sasl.enabled.mechanisms",
  "sasl.server.callback.handler.class",
  "ssl.cipher.suites",
  "ssl.client.auth",
  "ssl.enabled.protocols",
  "ssl.principal.mapping.rules",
  "ssl.truststore.certificates",
  "ssl.truststore.location",
];

/** The restriction that an unknown name, with or without a listener's prefix, was probably meant to be. */
export function restrictionLike(name: string): string | null {
  const words = name.toLowerCase().split(".");
  const hasPrefix = words[0]!.startsWith("listener");
  const endings = (hasPrefix ? words : [name]).map((_, at) => words.slice(at).join(""));
  const resembles = (given: string, known: string): boolean =>
    editDistance(given, known) <= 2 ||
    given.startsWith(known) ||
    (known.startsWith(given) && given.length >= 0.75 * known.length);
  return restrictions.find((one) => endings.some((end) => resembles(end, one.replaceAll(".", "")))) ?? null;
}

const mechanisms = ["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER", "GSSAPI"];

/** Adds to `values.warnings`. Throws ConfigError, but only if a listener has TLS or SASL. */
export function checkRestrictions(values: ConfigValues, listeners: readonly ListenerConfig[]): void {
  warnOfOtherProtocol(values, listeners);
  if (listeners.every(({ protocol }) => protocol === "PLAINTEXT")) return;
  for (const { name, origin } of values.ignored) {
    const meant = restrictionLike(name);
    if (meant === null) continue;
    const advice = name.endsWith(`.${meant}`) ? `write ${meant} without a prefix` : `did you mean ${meant}?`;
    throw new ConfigError(`${origin}: "${name}" is not a setting, so it would protect nothing; ${advice}`);
  }
  refuseUnknownPrefixes(values, listeners);
}

function refuseUnknownPrefixes(values: ConfigValues, listeners: readonly ListenerConfig[]): void {
  const own = listeners.map(({ name }) => name);
  // Nodes with different listeners may share a file. Stock entries such as SSL:SSL are no sign of that.
  const mapped = values
    .need("listener.security.protocol.map")
    .map((item) => item.toUpperCase().split(":"))
    .flatMap(([name, protocol]) => (name === protocol ? [] : [name!]));
  const names = [...own, ...mapped, ...(values.get("controller.listener.names") ?? []), "http"];
  const withMechanisms = names.flatMap((name) => mechanisms.map((one) => `${name}.${one}`));
  for (const { definition } of values.entries()) {
    const { name, per } = definition;
    const setting = restrictions.find((one) => name.endsWith(`.${one}`));
    if (setting === undefined || !name.startsWith("listener.name.")) continue;
    const scopes = per === "mechanism" ? [...names, ...withMechanisms] : names;
    if (scopes.flatMap(listenerPrefixes).some((prefix) => prefix + setting === name)) continue;
    throw new ConfigError(
      `${name} applies to no listener, so it would protect nothing; write listener.name.<listener>.` +
        `${setting} or remove it; the listeners are ${own.join(", ")}`,
    );
  }
}

function warnOfOtherProtocol(values: ConfigValues, listeners: readonly ListenerConfig[]): void {
  const hasSslListener = listeners.some(({ protocol }) => protocol === "SSL");
  const hasSaslListener = listeners.some(({ protocol }) => hasSasl(protocol));
  for (const { name, protocol } of listeners) {
    const own = values.ofListener(name);
    const warn = (setting: string, remedy: string): void =>
      void values.warnings.push(`${setting} does not apply to ${name}, which uses ${protocol}; ${remedy}`);
    const clientAuth = own.nameOf("ssl.client.auth");
    const hasPrefix = clientAuth !== "ssl.client.auth";
    if (own.need("ssl.client.auth") !== "none" && protocol !== "SSL" && (hasPrefix || !hasSslListener)) {
      if (protocol !== "SASL_SSL") warn(clientAuth, "use SSL in listener.security.protocol.map");
      else if (!hasPrefix) warn(clientAuth, `set ${listenerPrefixes(name)[0]}ssl.client.auth`);
    }
    // Without any SASL listener, login-config.ts warns of all SASL settings.
    const enabled = own.nameOf("sasl.enabled.mechanisms");
    if (enabled !== "sasl.enabled.mechanisms" && hasSaslListener && !hasSasl(protocol))
      warn(enabled, "use SASL_SSL in listener.security.protocol.map");
  }
}

/** Adds to `values.warnings`. Throws ConfigError. */
export function checkAuthorizerSettings(values: ConfigValues): void {
  if (values.need("authorizer.class.name")) {
    if (values.need("super.users").length === 0 && !values.need("allow.everyone.if.no.acl.found"))
      values.warnings.push("super.users is empty, so only an existing ACL can allow anyone to manage ACLs");
    return;
  }
  const remedy = `set authorizer.class.name=${standardAuthorizer}`;
  if (values.isSet("ottla.authorizer.mode"))
    throw new ConfigError(`ottla.authorizer.mode needs an authorizer; ${remedy}`);
  if (values.isSet("super.users") || values.isSet("allow.everyone.if.no.acl.found"))
    values.warnings.push(`there is no authorizer, so every client may do everything; ${remedy}`);
}
