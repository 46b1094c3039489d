// core: `ssl.principal.mapping.rules`, which turn the subject of a certificate into a user name. Patterns and
// replacements have Java's syntax.
import { RE2JS, RE2JSException } from "re2js";
import { ConfigError } from "./setting-types.ts";

/** Returns the name without "User:". Null: no rule applies. */
export type PrincipalMapping = (subject: string) => string | null;

interface Match {
  readonly start: number;
  readonly end: number;
  /** Empty if the group took no part in the match. */
  group(reference: number | string): string;
}

interface Pattern {
  readonly groupCount: number;
  readonly groupNames: readonly string[];
  matchesWhole(text: string): boolean;
  matchesIn(text: string): Iterable<Match>;
}

type ReplacementPart = string | { readonly group: number | string };

/** Like Kafka, it ignores text between a rule's end and the next comma. */
const ruleSyntax = /\s*(?:DEFAULT|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?)[^,]*?)\s*(?:,\s*|$)/y;

/** Throws ConfigError, which names `setting`. */
export function parsePrincipalMapping(setting: string, text: string): PrincipalMapping {
  const source = text.trim() || "DEFAULT";
  const rules: PrincipalMapping[] = [];
  for (let at = 0; at < source.length; at = ruleSyntax.lastIndex) {
    ruleSyntax.lastIndex = at;
    const found = ruleSyntax.exec(source);
    if (found === null) {
      const expected = "write RULE:pattern/replacement/ (then L or U to change the case), or DEFAULT";
      throw new ConfigError(`${setting}: "${source.slice(at)}" is not a rule; ${expected}`);
    }
    const [rule, pattern, replacement = "", letterCase = ""] = found;
    try {
      rules.push(pattern === undefined ? (subject) => subject : ruleOf(pattern, replacement, letterCase));
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      throw new ConfigError(`${setting}: the rule "${rule.trim()}" is not valid: ${error.message}`);
    }
  }
  return (subject) => rules.reduce<string | null>((name, rule) => name ?? rule(subject), null);
}

/** The pattern must match the whole subject. Then, as in Kafka, each of its matches is replaced. */
function ruleOf(patternText: string, replacement: string, letterCase: string): PrincipalMapping {
  const pattern = compile(patternText);
  const parts = parseReplacement(replacement, pattern);
  return (subject) => {
    if (!pattern.matchesWhole(subject)) return null;
    let name = "";
    let copiedTo = 0;
    for (const match of pattern.matchesIn(subject)) {
      const filled = parts.map((part) => (typeof part === "string" ? part : match.group(part.group)));
      name += subject.slice(copiedTo, match.start) + filled.join("");
      copiedTo = match.end;
    }
    name += subject.slice(copiedTo);
    if (letterCase === "") return name;
    return letterCase === "L" ? name.toLowerCase() : name.toUpperCase();
  };
}

function parseReplacement(text: string, { groupCount, groupNames }: Pattern): ReplacementPart[] {
  const tokens = [...text.matchAll(/\\(.)|\$(\d+)|\$\{(\w+)\}|./gs)];
  return tokens.flatMap(([token, escaped, digits, name]): ReplacementPart[] => {
    if (token === "$") throw new SyntaxError("write \\$ for a dollar sign in the replacement");
    if (name !== undefined && !groupNames.includes(name)) throw new SyntaxError(`there is no group ${name}`);
    if (name !== undefined) return [{ group: name }];
    if (digits === undefined) return [escaped ?? token];
    // A reference takes as many digits as still name a group. Kafka keeps one that names none as text.
    let length = 1;
    while (length < digits.length && Number(digits.slice(0, length + 1)) <= groupCount) length++;
    const group = Number(digits.slice(0, length));
    return group > groupCount ? [token] : [{ group }, digits.slice(length)];
  });
}

/** RE2 runs in linear time, but has no lookaround and no backreferences. Those are left to RegExp. */
function compile(pattern: string): Pattern {
  // Both engines would read these as plain characters, and so map other subjects than Kafka does.
  if (/\[[^\]]*(&&|\[)/.test(pattern.replace(/\\./g, "_")))
    throw new SyntaxError("nested character classes and their intersections (&&) are not supported");
  try {
    return linearPattern(RE2JS.compile(pattern));
  } catch (error) {
    if (!(error instanceof RE2JSException)) throw error;
    return backtrackingPattern(pattern);
  }
}

function linearPattern(expression: RE2JS): Pattern {
  return {
    groupCount: expression.groupCount(),
    groupNames: Object.keys(expression.namedGroups()),
    matchesWhole: (text) => expression.matches(text),
    *matchesIn(text) {
      const matcher = expression.matcher(text);
      const group = (reference: number | string): string => matcher.group(reference) ?? "";
      while (matcher.find()) yield { start: matcher.start(), end: matcher.end(), group };
    },
  };
}

function backtrackingPattern(pattern: string): Pattern {
  // The flag "u" refuses Java's escapes that JavaScript lacks. It also refuses escaped punctuation.
  const flags = pattern.startsWith("(?i)") ? "iu" : "u";
  const source = pattern
    .replace(/^\(\?i\)/, "")
    .replace(/\\(.)/gsu, (all, char: string) => (/[a-z\d]/i.test(char) ? all : codePointEscape(char)));
  const everywhere = new RegExp(source, `g${flags}`);
  const whole = new RegExp(`^(?:${source})$`, flags);
  const empty = new RegExp(`|${source}`, flags).exec("")!;
  return {
    groupCount: empty.length - 1,
    groupNames: Object.keys(empty.groups ?? {}),
    matchesWhole: (text) => whole.test(text),
    matchesIn: (text) =>
      [...text.matchAll(everywhere)].map((found) => ({
        start: found.index,
        end: found.index + found[0].length,
        group: (at) => (typeof at === "number" ? found[at] : found.groups?.[at]) ?? "",
      })),
  };
}

function codePointEscape(char: string): string {
  return `\\u{${char.codePointAt(0)!.toString(16)}}`;
}
