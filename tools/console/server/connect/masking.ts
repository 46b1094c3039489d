// A connector's settings as a visitor sees them, and the edits that may keep its hidden values. A
// worker can return literal passwords, so the console masks them itself.
import { masked, type OptionTypes } from "../../../../connect/config/masking.ts";
import { hidden } from "../../../../connect/config/secrets.ts";
import type { Config } from "../../../../connect/options.ts";

export interface Setting {
  readonly name: string;
  readonly value: string;
  readonly isMasked: boolean;
}

export function settingsOf(types: OptionTypes, config: Config): Setting[] {
  return Object.entries(masked(types, config)).map(([name, value]) => ({
    name,
    value,
    isMasked: value.includes(hidden),
  }));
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

/** The `errors.*` options of Connect itself. A plugin can define others with this prefix. */
const errorsOption = /^errors\.(tolerance|restart|(retry|log|deadletterqueue)\..+)$/;

/** True if the setting cannot decide where a secret is sent, or whether it is masked. */
function isHarmless(types: OptionTypes, stored: Config, name: string): boolean {
  // A sink can take its host from the topic, also in a URL that the worker has masked.
  const mayChooseHost = ([key, value]: [string, string]): boolean =>
    value === hidden ? types.get(key) !== "PASSWORD" : /(:\/\/|@)[^/]{0,300}\$\{topic\}/.test(value);
  if (name === "topics" || name === "topics.regex") return !Object.entries(stored).some(mayChooseHost);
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
