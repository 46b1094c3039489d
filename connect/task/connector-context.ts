// shell: the part of the context that sources and sinks share.
import type { ConnectorContext } from "../connector.ts";
import type { TaskDeps } from "./task.ts";

/** How many warnings are remembered in order to log each only once. */
const warningsMax = 1_000;
const shownMax = 10;

export type SharedContext = Omit<ConnectorContext<never>, "stalled">;

export function connectorContext(deps: TaskDeps, signal: AbortSignal): SharedContext {
  const { settings, connector, task, env, checkPath, metrics, redact, flags } = deps;
  const warned = new Set<string>();
  return {
    options: settings.options as never,
    signal,
    log: (message) => env.log.info({ connector, task }, message),
    warn: (message) => {
      if (warned.has(message)) return;
      if (warned.size >= warningsMax) warned.clear();
      warned.add(message);
      env.log.warn({ connector, task }, message);
      metrics.warnings = [...metrics.warnings, redact(message)].slice(-shownMax);
    },
    flags,
    checkPath,
  };
}
