// core: finds the secrets of a configuration and removes them from text. Messages are redacted where they
// leave the worker, so a connector or driver that quotes a password does not leak it.
import { percentDecoded } from "../../base/text.ts";
import { type Config, declaredName, type OptionTable } from "../options.ts";
import { hasVariables, isVariable } from "./variables.ts";

export type Redact = (text: string) => string;

export const hidden = "[hidden]";

/** Shorter secrets are replaced only as whole words, because they also occur inside ordinary ones. */
const embeddedLengthMin = 6;

const secretWord =
  "password|passwd|pwd|passphrase|secret|token|credentials?|authorization|signature|" +
  "(?:secret|api|access|private|customer|keystore)[._-]?key|key\\.pem|jaas\\.config|user\\.info";
const secretName = new RegExp(`(?:${secretWord})$`, "i");

/** In an HTTP URL, a user name without a password is a token. */
const urlToken = /(?<=https?:\/\/)([^\s/:@?#]+)(?=(?::|:x-oauth-basic)?@)/gi;

/** Each pattern captures a secret within a value: in a URL, a connection string or JSON. */
const embeddedSecrets = [
  // A password may contain "/" and "@" if nobody encoded it. A port is not a password.
  /:\/\/(?!\$\{[^}]*\}@)[^\s/:@]*:(?!\d+[/?#,])(\S{1,256})@/g,
  urlToken,
  new RegExp(`(?:${secretWord})(?:="?|": ?")([^\\s&;"]+)`, "gi"),
  new RegExp(`(?:${secretWord})["']? {0,9}[=:] {0,9}["']((?:[^"'\\\\]|\\\\.){1,4096})`, "gi"),
  /[?&](?:key|sig)=([^\s&#]+)/gi,
];

/** Only for lists of headers. Elsewhere, `token:string` is a field with its type or its new name. */
const headerSecret = new RegExp(
  `(?:authorization ?: *[\\w-]+ +|(?:${secretWord}|cookie|auth|-key) ?: *(?:bearer +)?)([^\\s,|][^,|]*)`,
  "gi",
);

/** These also catch URLs that are not in the configuration, such as the target of a redirect. */
const urlPassword = /(:\/\/[^\s/:@]*:)[^\s/]+@/g;
const urlParameter = new RegExp(`([?&;][\\w.-]{0,40}?(?:${secretWord})=)(?!\\$\\{)[^\\s&;"']+`, "gi");

/** Ports, counts and flags that come from variables. Replacing them would garble every message. */
const trivialValue = /^(.{0,2}|\d{1,5}|true|false)$/i;

/** Whether the option is declared with `secret`, or has the name of one. */
export function isSecretOption(table: OptionTable, key: string): boolean {
  const name = declaredName(table, key);
  return (name !== null && table[name]!.type === "PASSWORD") || secretName.test(key);
}

/** The forms in which messages quote a value. */
function spellings(value: string): string[] {
  const text = value.trim().toWellFormed();
  const base64 = text.length < embeddedLengthMin ? "" : Buffer.from(text).toString("base64");
  const forms = [
    encodeURIComponent(text),
    encodeURI(text),
    percentDecoded(text),
    JSON.stringify(text).slice(1, -1),
  ];
  return [text, ...forms, base64].filter((form) => form !== "");
}

function secretsWithin(key: string, value: string): string[] {
  const patterns = /headers?$|headers\./i.test(key) ? [...embeddedSecrets, headerSecret] : embeddedSecrets;
  return patterns.flatMap((pattern) => [...value.matchAll(pattern)].map((found) => found[1]!.trim()));
}

/** Only ASCII: the lower case of a letter such as İ has another length, and no longer matches it. */
function lowerCase(text: string): string {
  return text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/** Maps each secret, in lower case because URLs change the case of hosts, to what is shown instead. */
function replacementsFor(
  config: Config,
  table: OptionTable,
  variables: ReadonlyMap<string, string>,
): Map<string, string> {
  const replacements = new Map<string, string>();
  const add = (secret: string, shown: string): void => {
    if (isVariable(secret)) return;
    for (const form of spellings(secret)) replacements.set(lowerCase(form), shown);
  };
  for (const [key, value] of Object.entries(config)) {
    if (isSecretOption(table, key) && !/^(true|false)$/i.test(value)) add(value, hidden);
    for (const secret of secretsWithin(key, value)) add(secret, hidden);
  }
  for (const [variable, value] of variables) {
    const items = value.split(/[,\n]/).filter((item) => item.trim().length >= embeddedLengthMin);
    for (const item of [...items, value]) if (!trivialValue.test(item)) add(item, variable);
  }
  return replacements;
}

/** A regular expression has a size limit, so a longer secret is found by its beginning. */
const patternLengthMax = 200;

/**
 * Returns a function that hides the values of secret options and the passwords in URLs, and shows variables
 * instead of their values. `config` has its variables resolved, and `variables` has their values.
 */
export function redactorFor(
  config: Config,
  table: OptionTable,
  variables: ReadonlyMap<string, string> = new Map(),
): Redact {
  const secrets = [...replacementsFor(config, table, variables)].sort(([a], [b]) => b.length - a.length);
  // A replacement maps to itself, so that redacting twice changes nothing.
  const kept = [hidden, ...variables.keys()].map((shown) => [lowerCase(shown), shown] as const);
  const all = [...kept, ...secrets];
  const starts = all.map(([secret]) => {
    const start = RegExp.escape(secret.slice(0, patternLengthMax));
    return secret.length < embeddedLengthMin ? `(?<![a-z\\d])${start}(?![a-z\\d])` : start;
  });
  const pattern = new RegExp(starts.join("|"), "gi");
  return (text) => {
    let result = "";
    let end = 0;
    for (const { 0: start, index } of text.matchAll(pattern)) {
      if (index < end) continue;
      const isHere = ([secret]: readonly [string, string]): boolean =>
        lowerCase(text.slice(index, index + secret.length)) === secret;
      const [secret, shown] = all.find(isHere) ?? [start, hidden];
      result += text.slice(end, index) + shown;
      end = index + secret.length;
    }
    return (result + text.slice(end))
      .replace(urlPassword, (url, before: string) => (hasVariables(url) ? url : `${before}${hidden}@`))
      .replace(urlToken, hidden)
      .replace(urlParameter, `$1${hidden}`);
  };
}

/** A setting as it may be shown. A secret that is only a variable stays visible. */
export function shownValue(table: OptionTable, key: string, value: string, redact: Redact): string {
  if (isVariable(value) || value === "") return value;
  return isSecretOption(table, key) ? hidden : redact(value);
}

const depthMax = 100;

/** Redacts every string in arrays, plain objects and errors. An error becomes its text. */
export function redactTree(value: unknown, redact: Redact, depth = 0): unknown {
  if (typeof value === "string") return redact(value);
  if (typeof value !== "object" || value === null) return value;
  if (depth > depthMax) return "…";
  if (value instanceof Error) return redact(value.stack ?? value.message);
  if (Array.isArray(value)) return value.map((item) => redactTree(item, redact, depth + 1));
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  const entries = Object.entries(value).map(([key, item]) => [key, redactTree(item, redact, depth + 1)]);
  return Object.fromEntries(entries);
}
