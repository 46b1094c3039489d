// core: which settings of a connector a reader may see, in the REST API and in the console. A value is shown
// whole if it is known to be harmless, and otherwise hidden whole.
import type { Config } from "../options.ts";
import { hidden, isSecretOption, type Redact, redactorFor } from "./secrets.ts";
import { isVariable, withoutVariables } from "./variables.ts";

/** The type of each option that the connector's plugins declare, such as "PASSWORD". */
export type OptionTypes = Pick<ReadonlyMap<string, string>, "get">;

/** Settings of Connect itself, which no plugin declares. */
const frameworkOption = new RegExp(
  "^(name|(connector|task)\\.class|tasks\\.max(\\.enforce)?|topic|topics(\\.regex)?|transforms|predicates|" +
    "(transforms|predicates)\\.[^.]+\\.(type|predicate|negate)|poll\\.interval\\.ms|" +
    "(key|value|header)\\.converter(\\.schemas\\.enable|\\.schema\\.registry\\.url)?|" +
    "(errors|topic\\.creation|transaction\\.boundary|(producer|consumer|admin)\\.override)\\..+|" +
    "config\\.action\\.reload|exactly\\.once\\.support|transaction\\.boundary|offsets\\.storage\\.topic)$",
);

/** Text that is passed on as it is. Kafka Connect's option types do not distinguish it from names. */
const freeFormOption = /(body|headers?|params|parameters|query|statement|literal|salt|static\.value)(\.|$)/i;

/** Matches names, numbers, paths and simple patterns, but never a login, a query, JSON or a sentence. */
const plainItem = /^[\p{L}\p{N}_.:/\\*+^$|()[\]-]*$/u;

/** The path of a webhook is its password. */
const httpPath = /https?:\/\/[^/]*\/./i;

export function isHidden(types: OptionTypes, name: string, value: string): boolean {
  if (value === "" || isVariable(value) || name === "name") return false;
  const type = types.get(name) ?? (frameworkOption.test(name) ? "STRING" : "PASSWORD");
  if (type === "PASSWORD" || isSecretOption({}, name)) return true;
  if (freeFormOption.test(name) && !/^(true|false)$/i.test(value)) return true;
  const items = withoutVariables(value)
    .replace(/\$\{\w+\}/g, "")
    .split(",");
  return items.some((item) => !plainItem.test(item.trim()) || httpPath.test(item));
}

/**
 * Each value is masked independently. Hiding a user name because it equals the password would reveal both.
 */
export function masked(types: OptionTypes, config: Config): Config {
  const entries = Object.entries(config);
  return Object.fromEntries(
    entries.map(([key, value]) => [key, isHidden(types, key, value) ? hidden : value]),
  );
}

/** Replacing shorter words, such as "1" or "and", would garble every message. */
const wordLengthMin = 4;

/** Removes the hidden values, and each word of them, from a trace, a log line or an offset. */
export function readersRedactor(
  types: OptionTypes,
  config: Config,
  variables?: ReadonlyMap<string, string>,
): Redact {
  const secrets = Object.entries(config).flatMap(([name, value]): [string, string][] => {
    if (!isHidden(types, name, value) || value === hidden) return [];
    const words = [value, ...withoutVariables(value).split(/[^\p{L}\p{N}_.~+%-]+/u)];
    const long = words.filter((word) => word.length >= wordLengthMin);
    const own = types.get(name) === "PASSWORD" ? "password" : name;
    return [[own, value], ...long.map((word): [string, string] => ["password", word])];
  });
  // The redactor recognizes a secret by the end of its name, so the prefix only keeps the keys unique.
  return redactorFor(
    Object.fromEntries(secrets.map(([name, text], at) => [`${at}.${name}`, text])),
    {},
    variables,
  );
}
