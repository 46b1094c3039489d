// shell: checks a connector's configuration that arrived through the REST API.
import type { Clock } from "../../base/ports/clock.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { type ResolveContext, resolveConnector } from "../config/resolve-connector.ts";
import type { Problems } from "../connector.ts";
import { ConfigError, fullMessage } from "../errors.ts";
import type { Config, Findings } from "../options.ts";

const checkMs = 10_000;

/** Why a new connector cannot have this name, or null. Kafka Connect also refuses control characters. */
export function nameProblem(name: string): string | null {
  if (name.trim() === "") return 'Missing required configuration "name" which has no default value.';
  if (/\p{Cc}/u.test(name) || !name.isWellFormed()) {
    return "Invalid value for configuration name: it may not contain control characters";
  }
  // URLs resolve these as relative paths, so such a connector could never be deleted.
  return /^\.\.?$/.test(name.trim()) ? `Invalid value ${name} for configuration name: choose another` : null;
}

/**
 * Unless `isOffline`, the connector's own `check` also contacts the external system. Throws ConfigError if
 * the worker has no such connector.
 */
export async function checkConfig(
  worker: ResolveContext,
  raw: Config,
  clock: Clock,
  isOffline = false,
): Promise<Findings> {
  const { settings, problems, redact, ...resolved } = resolveConnector(worker, raw);
  const warnings = new Map(resolved.warnings);
  const { definition } = settings.type.connector;
  if (problems.size > 0 || isOffline || definition.check === undefined) return { problems, warnings };
  const stopping = new AbortController();
  // A warning belongs to the option with which it starts.
  const warn = (message: string): void => {
    const [word = ""] = message.split(/[\s:]/, 1);
    const key = Object.hasOwn(raw, word) ? word : "connector.class";
    warnings.set(key, `${warnings.get(key) ?? ""} ${redact(message)}`.trim());
  };
  const context = { options: settings.options, signal: stopping.signal, warn };
  let found: Problems;
  try {
    const check = Promise.resolve(definition.check(context));
    found = await withTimeout(clock, checkMs, check, () => ({
      "connector.class": `the external system did not respond within ${checkMs} ms`,
    }));
  } catch (error) {
    found = { [(error instanceof ConfigError && error.option) || "connector.class"]: fullMessage(error) };
  } finally {
    stopping.abort();
  }
  const redacted = Object.entries(found ?? {}).map(([key, text]) => [key, redact(String(text))] as const);
  return { problems: new Map(redacted), warnings };
}
