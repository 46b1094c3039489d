// core: reports the keys of a configuration that no option declares. Most get a warning. A likely typo, or a
// key that seems to protect data, prevents the start.
import { editDistance, nearestName } from "../../base/nearest-name.ts";
import { type Config, declaredName, type Findings, type OptionTable } from "../options.ts";

const typosMax = 2;
/** Shorter names are too close to each other, and comparing very long ones is slow. */
const comparedLengths = { min: 5, max: 200 };

/** Words in the names of settings for encryption, authentication, masking and leaving data out. */
const protectiveWords = [
  "ssl\\w*|tls\\w*|security|(trust|key)store|sse|kms|encrypt\\w*",
  "sasl|kerberos|keytab|o?auth2?|authentication|proxy",
  "mask\\w*|redact\\w*|exclude|(black|white|allow|deny)list",
];
const protectiveWord = new RegExp(`^(${protectiveWords.join("|")})$`);

/** Values that switch such a setting off. */
const offValue = /^(|false|none|disabled?|plaintext)$/i;

/** Confluent's connectors use these for their licence check, which has no counterpart here. */
const licenceKey = /^confluent\.(license|topic)\b/;

function isProtective(name: string, value: string): boolean {
  if (licenceKey.test(name) || offValue.test(value.trim())) return false;
  const words = name.replace(/([a-z])([A-Z])/g, "$1.$2").split(/[._-]/);
  return words.some((word) => protectiveWord.test(word.toLowerCase()));
}

/** Whether two names differ only in one short stretch, as with a typo. */
export function isTypo(one: string, other: string): boolean {
  const shorter = Math.min(one.length, other.length);
  let start = 0;
  while (start < shorter && one[start] === other[start]) start++;
  let end = 0;
  while (end < shorter - start && one[one.length - 1 - end] === other[other.length - 1 - end]) end++;
  return Math.max(one.length, other.length) - start - end <= typosMax;
}

/**
 * Checks the keys that start with `prefix`. `isReadElsewhere` gets each of them without the prefix, and
 * exempts those that the caller reads itself.
 */
export function undeclaredOptions(
  table: OptionTable,
  config: Config,
  prefix = "",
  isReadElsewhere: (name: string) => boolean = () => false,
): Findings {
  const problems = new Map<string, string>();
  const warnings = new Map<string, string>();
  const known = Object.keys(table).filter((name) => !name.includes("*"));
  for (const [key, value] of Object.entries(config)) {
    const name = key.slice(prefix.length);
    if (!key.startsWith(prefix) || isReadElsewhere(name) || declaredName(table, name) !== null) continue;
    const isCompared = name.length >= comparedLengths.min && name.length <= comparedLengths.max;
    const near = isCompared ? nearestName(name, known) : null;
    const isMissing = near !== null && !Object.hasOwn(config, prefix + near);
    if (isMissing && isTypo(name, near) && table[near]!.unimplemented?.isRefused !== false) {
      problems.set(key, `there is no option ${key}; did you mean ${prefix}${near}?`);
    } else if (isProtective(name, value)) {
      const reason =
        "There is no such option, and ignoring it could expose data. Remove it to run without it.";
      problems.set(key, `${key} cannot be honoured. ${reason}`);
    } else {
      const isClose = isMissing && editDistance(name, near) <= 2 * typosMax;
      const advice = isClose ? ` Did you mean ${prefix}${near}?` : "";
      warnings.set(key, `${key} has no effect. There is no such option.${advice}`);
    }
  }
  return { problems, warnings };
}

/** Delivery-related words in setting names, each with the connector setting that it suggests. */
const deliverySettings: readonly (readonly [RegExp, string])[] = [
  [/dead.?letter|\bdlq\b/, "errors.deadletterqueue.topic.name"],
  [/\bisolation(\.?l|$)/, "consumer.override.isolation.level"],
  [/\boffset\.reset\b/, "consumer.override.auto.offset.reset"],
  [/\bexactly/, "exactly.once.support"],
  [/\backs\b/, "producer.override.acks"],
  [/\bidempoten/, "producer.override.enable.idempotence"],
  [/\btolerance\b/, "errors.tolerance"],
];

/** Other connectors use these for their internal topics, which have no counterpart here. */
const internalClientKey = /^(confluent|reporter|(database|schema)\.history)\./;

/** The delivery setting that an unknown key probably refers to, or null. */
export function deliverySettingFor(key: string, value: string): string | null {
  if (internalClientKey.test(key) || /^(|false|disabled?)$/i.test(value.trim())) return null;
  const words = key
    .replace(/([a-z])([A-Z])/g, "$1.$2")
    .replace(/[_-]/g, ".")
    .toLowerCase();
  return deliverySettings.find(([pattern]) => pattern.test(words))?.[1] ?? null;
}
