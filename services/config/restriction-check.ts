// core: finds settings that were meant to restrict a listener and do not.
import { hasSasl, type ListenerConfig } from "./listeners.ts";
import { restrictionLike, restrictions } from "./restrictions.ts";
import { ConfigError } from "./setting-types.ts";
import { type ConfigValues, listenerPrefixes } from "./values.ts";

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
