// core: the option `schemaRegistry`. It holds secrets, so its checks never quote a value.
import type { OptionRule } from "./read-options.ts";
import { type Field, fieldProblem, type SslOptions, sslRule } from "./security-options.ts";

/** How to reach a schema registry. The cluster's `ssl` and `sasl` are never used for it. */
export interface SchemaRegistryOptions {
  /** One or more URLs of the same registry: `"https://a,https://b"` or a list (`schema.registry.url`). */
  readonly url: string | readonly string[];
  /** With `password`, for HTTP Basic authentication (`basic.auth.user.info`). */
  readonly username?: string | undefined;
  readonly password?: string | undefined;
  /** A bearer token, or a function that is called for every request and returns one (`bearer.auth.token`). */
  readonly token?: string | (() => string | Promise<string>) | undefined;
  /** For https URLs: the certificates to trust, and the client's own. */
  readonly ssl?: SslOptions | undefined;
  /**
   * How long to wait for one URL to respond, in ms.
   * @default 10_000
   */
  readonly timeoutMs?: number | undefined;
}

export type SchemaRegistryInput = string | readonly string[] | SchemaRegistryOptions;

export function registryOptionsOf(given: SchemaRegistryInput): SchemaRegistryOptions {
  return typeof given === "string" || Array.isArray(given)
    ? { url: given }
    : (given as SchemaRegistryOptions);
}

/** The URLs without a final slash. Null if there is none, or if one is not a plain http or https URL. */
export function registryUrlsOf(given: unknown): string[] | null {
  const parts: unknown[] = [given].flat();
  if (!parts.every((part) => typeof part === "string")) return null;
  const urls: string[] = [];
  for (const part of parts.flatMap((one) => one.split(","))) {
    const url = URL.parse(part.trim());
    if (url === null || !/^https?:$/.test(url.protocol)) return null;
    if (url.username + url.password + url.search + url.hash !== "") return null;
    urls.push(url.origin + url.pathname.replace(/\/$/, ""));
  }
  return urls.length === 0 ? null : urls;
}

export function isBearerToken(value: unknown): value is string {
  return typeof value === "string" && /^[!-~]+$/.test(value);
}

const fields: Readonly<Record<keyof SchemaRegistryOptions, Field>> = {
  url: {
    shouldBe: 'one or more URLs like "http://localhost:8081"; a login belongs in username and password',
    fits: (value) => registryUrlsOf(value) !== null,
    isRequired: true,
  },
  username: {
    shouldBe: "a non-empty string without a colon",
    fits: (value) => typeof value === "string" && /^[^:]+$/.test(value),
  },
  password: { shouldBe: "a string", fits: (value) => typeof value === "string" },
  token: {
    shouldBe: 'a token without spaces or a "Bearer" prefix, or a function that returns one',
    fits: (value) => isBearerToken(value) || typeof value === "function",
  },
  ssl: {
    shouldBe: "an object like { caFile }",
    fits: (value) => typeof value === "object" && value !== null,
  },
  timeoutMs: {
    shouldBe: "a whole number from 10 to 600000",
    fits: (value) => Number.isInteger(value) && (value as number) >= 10 && (value as number) <= 600_000,
  },
};

function registryProblem(given: unknown): string | null {
  if (given === null) return null;
  if (typeof given !== "string" && typeof given !== "object")
    return "schemaRegistry should be a URL, a list of URLs, or an object like { url, username, password }";
  const options = registryOptionsOf(given as SchemaRegistryInput);
  const problem = fieldProblem("schemaRegistry", { ...options }, fields);
  if (problem !== null) return problem;
  const { url, username, password, token, ssl } = options;
  if ((username === undefined) !== (password === undefined))
    return "schemaRegistry.username and schemaRegistry.password must be given together";
  if (username !== undefined && token !== undefined)
    return "schemaRegistry.username and schemaRegistry.token cannot be combined";
  if (ssl === undefined) return null;
  if (registryUrlsOf(url)!.some((one) => one.startsWith("http:")))
    return "schemaRegistry.ssl is set, so schemaRegistry.url should begin with https://";
  const sslProblem = sslRule.problem(ssl);
  return sslProblem === null ? null : `schemaRegistry: ${sslProblem}`;
}

export const schemaRegistryRule: OptionRule<SchemaRegistryInput | null> = {
  defaultValue: null,
  isSecret: true,
  problem: registryProblem,
};
