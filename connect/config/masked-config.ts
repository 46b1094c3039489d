// core: masks a stored configuration for the REST API, and restores its hidden values when a tool sends back
// what it has read.
import { ConfigError } from "../errors.ts";
import { type Config, declaredName } from "../options.ts";
import { isHidden, masked, type OptionTypes, readersRedactor } from "./masking.ts";
import { allOptions, type ResolveContext } from "./resolve-connector.ts";
import { hidden, type Redact, redactorFor } from "./secrets.ts";
import { resolveVariables } from "./variables.ts";

function typesOf(worker: ResolveContext, config: Config): OptionTypes {
  const table = allOptions(worker.types.of(config), config, worker);
  return {
    get(key) {
      const option = table[declaredName(table, key) ?? ""];
      return option?.unimplemented === undefined ? option?.type : undefined;
    },
  };
}

export function maskedConfig(worker: ResolveContext, config: Config): Config {
  return masked(typesOf(worker, config), config);
}

/** For text that may quote a connector's settings. */
export function redactorForReaders(worker: ResolveContext, raw: Config): Redact {
  return readersRedactor(typesOf(worker, raw), raw, resolveVariables(raw, worker).variables);
}

/**
 * Replaces each mask with the stored value. Throws ConfigError if a mask remains in the place of a secret,
 * because it would be used as the password.
 */
export function withStoredSecrets(worker: ResolveContext, given: Config, stored: Config = {}): Config {
  const entries = Object.entries(given).map(([key, value]) => {
    if (!value.includes(hidden)) return [key, value];
    // The text can be meant literally, as the replacement of a masking transform.
    const isLiteral =
      /^transforms\..+\.replacement$/.test(key) && !isHidden(typesOf(worker, given), key, stored[key] ?? "x");
    if (value === hidden && isLiteral) return [key, value];
    // Workers of earlier releases mask only a part of some values.
    const partlyMasked = (text: string): string => redactorFor({ [key]: text }, {})(text);
    if (Object.hasOwn(stored, key) && [hidden, partlyMasked(stored[key]!)].includes(value))
      return [key, stored[key]];
    const filled = value.replaceAll(hidden, "stand-in-for-a-secret");
    if (value !== hidden && partlyMasked(filled) === filled) return [key, value];
    const reason = "which stands for a secret only in an unchanged value of an existing connector";
    throw new ConfigError(`${key} contains ${hidden}, ${reason}; send the secret itself, or a variable`, key);
  });
  return Object.fromEntries(entries);
}
