// core: masks the literal secrets of a stored configuration for the REST API, and restores them when a tool
// sends back what it has read.
import { ConfigError } from "../errors.ts";
import { type Config, type OptionTable, secret, text } from "../options.ts";
import { allOptions, type ResolveContext } from "./resolve-connector.ts";
import { hidden, redactorFor, redactTree, shownValue } from "./secrets.ts";
import { resolveVariables } from "./variables.ts";

/** Any option of a connector that this worker lacks may be a secret. */
const unknownOptions: OptionTable = {
  "*": secret(""),
  ...Object.fromEntries(
    ["name", "connector.class", "transforms*", "predicates*"].map((key) => [key, text("")]),
  ),
};

/** The options by which the secrets of a configuration are recognized. */
export function maskingTable(worker: ResolveContext, config: Config): OptionTable {
  const type = worker.types.find(config["connector.class"]?.trim() ?? "", config);
  return { ...(type === null && unknownOptions), ...allOptions(type, config, worker) };
}

/** Each value is masked by itself. Hiding a user name because it equals the password would reveal both. */
function maskedValue(table: OptionTable, key: string, value: string): string {
  return shownValue(table, key, value, redactorFor({ [key]: value }, table));
}

export function maskedConfig(worker: ResolveContext, config: Config): Config {
  const table = maskingTable(worker, config);
  const entries = Object.entries(config).map(([key, value]) => [key, maskedValue(table, key, value)]);
  return Object.fromEntries(entries);
}

/** Hides a connector's secrets wherever they occur, such as in its offsets. */
export function maskedTree(worker: ResolveContext, raw: Config, value: unknown): unknown {
  const { config, variables } = resolveVariables(raw, worker);
  return redactTree(value, redactorFor(config, maskingTable(worker, raw), variables));
}

const standIn = "stand-in-for-a-secret";

/**
 * Replaces each value that is the masked form of the stored one with the stored one. Throws ConfigError if a
 * mask remains in the place of a secret, because it would be used as the password.
 */
export function withStoredSecrets(worker: ResolveContext, given: Config, stored: Config = {}): Config {
  if (!Object.values(given).some((value) => value.includes(hidden))) return given;
  const masked = maskedConfig(worker, stored);
  const table = maskingTable(worker, given);
  const entries = Object.entries(given).map(([key, value]) => {
    if (!value.includes(hidden)) return [key, value];
    // The second form comes from a worker of the group that lacks the connector.
    const isMask = value === masked[key] || value === maskedValue(unknownOptions, key, stored[key] ?? "");
    if (isMask) return [key, stored[key]];
    // Elsewhere the text is ordinary, such as in the replacement of a masking transform.
    const filled = value.replaceAll(hidden, standIn);
    if (maskedValue(table, key, filled) === filled) return [key, value];
    const reason = "which stands for a secret only in an unchanged value of an existing connector";
    throw new ConfigError(`${key} contains ${hidden}, ${reason}; send the secret itself, or a variable`, key);
  });
  return Object.fromEntries(entries);
}
