// core: which settings of a connector a visitor may see, and how its secrets are removed from other text. A
// worker returns literal passwords, so the console masks them itself. In doubt, a value is hidden.
import { hidden, isSecretOption, type Redact, redactorFor } from "../../../connect/config/secrets.ts";
import { isVariable } from "../../../connect/config/variables.ts";
import type { Config } from "../../../connect/options.ts";

/** The type of each option that the connector's plugins declare, such as "PASSWORD". */
export type OptionTypes = ReadonlyMap<string, string>;

export interface Setting {
  readonly name: string;
  readonly value: string;
  /** All or a part of the value is hidden. */
  readonly isMasked: boolean;
}

/** Settings of Connect itself, which no plugin declares. */
const frameworkOption = new RegExp(
  "^(name|connector\\.class|tasks\\.max(\\.enforce)?|topics(\\.regex)?|transforms|predicates|" +
    "(transforms|predicates)\\.[^.]+\\.(type|predicate|negate)|" +
    "(key|value|header)\\.converter(\\.schemas\\.enable)?|" +
    "(errors|topic\\.creation|transaction\\.boundary|(producer|consumer|admin)\\.override)\\..+|" +
    "config\\.action\\.reload|exactly\\.once\\.support|transaction\\.boundary|offsets\\.storage\\.topic)$",
);

/** Forms that the worker's own rules do not cover. Each captures a secret inside a value. */
const furtherSecrets = [
  // JAAS lines and connection strings, with spaces or either kind of quotes.
  /(?:password|pwd|secret|token|key)"? {0,9}[=:] {0,9}"((?:[^"\\]|\\.){1,4096})"/gi,
  /(?:password|pwd|secret|token|key)'? {0,9}[=:] {0,9}'([^']{1,4096})'/gi,
  /(?:password|pwd) {0,9}= {0,9}([^;&"']{1,4096})/gi,
  /\b(?:bearer|basic) +([\w.~+/=-]{6,4096})/gi,
  /jdbc:oracle:\w{1,9}:[^/@]{1,256}\/([^@]{1,256})@/gi,
];

function isWhollyHidden(types: OptionTypes, name: string, value: string): boolean {
  if (value === "" || isVariable(value)) return false;
  if (types.get(name) === "PASSWORD" || isSecretOption({}, name)) return true;
  // Any header can carry a credential.
  if (/headers?$/i.test(name) && /[:=]/.test(value)) return true;
  return !types.has(name) && !frameworkOption.test(name);
}

function secretsOf(types: OptionTypes, name: string, value: string): string[] {
  const inside = furtherSecrets.flatMap((pattern) => [...value.matchAll(pattern)].map((found) => found[1]!));
  if (!isWhollyHidden(types, name, value)) return inside;
  const isCertain = types.get(name) === "PASSWORD" || isSecretOption({}, name);
  // The values of headers, and the password of "user:password".
  const parts = value.split(/[,|\n]/).map((part) => part.replace(/^[^:=]*[:=]/, "").trim());
  // Replacing a short value that is only undeclared, such as "1", would garble every message.
  const isLong = (text: string): boolean => text.length >= 6;
  return [...inside, ...(isCertain || isLong(value) ? [value] : []), ...parts.filter(isLong)];
}

/** Removes the secrets of all these configurations from a trace, a log line or a message. */
export function redactorOf(types: OptionTypes, ...configs: readonly Config[]): Redact {
  const entries = configs.flatMap((config) => Object.entries(config));
  const secrets = entries.flatMap(([name, value]) => secretsOf(types, name, value));
  // The worker's rules go by the end of a name.
  const named = [...entries, ...secrets.map((secret) => ["password", secret])];
  return redactorFor(Object.fromEntries(named.map(([name, value], at) => [`${at}.${name}`, value!])), {});
}

/** Each value is masked by itself. Hiding a user name because it equals the password would reveal both. */
export function settingsOf(types: OptionTypes, config: Config): Setting[] {
  return Object.entries(config).map(([name, given]) => {
    const value = isWhollyHidden(types, name, given) ? hidden : redactorOf(types, { [name]: given })(given);
    return { name, value, isMasked: value.includes(hidden) };
  });
}

/** A null value removes the setting. */
export interface Change {
  readonly name: string;
  readonly value: string | null;
}

export interface Finding {
  readonly name: string;
  readonly message: string;
  readonly isError: boolean;
}

export function withChanges(stored: Config, changes: readonly Change[]): Config {
  const merged = new Map(Object.entries(stored));
  for (const { name, value } of changes) {
    if (value === null) merged.delete(name);
    else merged.set(name, value);
  }
  return Object.fromEntries(merged);
}

/** Those of Connect itself. A plugin can have others with this prefix. */
const errorsOption = /^errors\.(tolerance|restart|(retry|log|deadletterqueue)\..+)$/;

/** True if the setting cannot decide where a secret is sent, or whether it is masked. */
function isHarmless(types: OptionTypes, stored: Config, name: string): boolean {
  // A sink can take its host from the topic.
  if (name === "topics" || name === "topics.regex")
    return !Object.values(stored).some((value) => /(:\/\/|@)[^/]{0,300}\$\{topic\}/.test(value));
  if (name === "tasks.max" || errorsOption.test(name)) return true;
  return ["INT", "LONG", "SHORT", "DOUBLE"].includes(types.get(name) ?? "") && !/port/i.test(name);
}

/**
 * Why these changes must not reach the worker. Someone who could point a connector at another server, or give
 * it another class, while it keeps its password would learn that password.
 */
export function refusalsOf(types: OptionTypes, stored: Config, changes: readonly Change[]): Finding[] {
  const refusal = (name: string, message: string): Finding => ({ name, message, isError: true });
  const masks = changes.filter(({ value }) => value?.includes(hidden));
  if (masks.length > 0)
    return masks.map(({ name }) => refusal(name, `Replace ${hidden} with the secret itself, or a variable.`));
  const before = new Map(settingsOf(types, stored).map((setting) => [setting.name, setting]));
  // A masked value is never compared, which would confirm a guess.
  const isSame = ({ name, value }: Change): boolean =>
    before.get(name)?.isMasked !== true && value === (before.get(name)?.value ?? null);
  const risky = changes.find((change) => !isSame(change) && !isHarmless(types, stored, change.name));
  if (risky === undefined) return [];
  const changed = new Set(changes.map(({ name }) => name));
  const kept = [...before.values()].filter(({ name, isMasked }) => isMasked && !changed.has(name));
  const message = `Enter this value again. A hidden value is not kept when ${risky.name} changes.`;
  return kept.map(({ name }) => refusal(name, message));
}
