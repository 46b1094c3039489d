// shell: what a task gives to its connector, whether source or sink.
import type { ConnectorContext } from "../connector.ts";
import type { TaskParts } from "./task.ts";

/** Warnings that are remembered so that each is written once. */
const warningsMax = 1_000;

export function connectorContext(parts: TaskParts, signal: AbortSignal): ConnectorContext {
  const { settings, connector, task, env, metrics } = parts;
  const warned = new Set<string>();
  return {
    options: settings.options,
    signal,
    log: (message) => env.log.info({ connector, task }, message),
    warn: (message) => {
      if (warned.has(message)) return;
      if (warned.size >= warningsMax) warned.clear();
      warned.add(message);
      env.log.warn({ connector, task }, message);
    },
    stalled: (reason) => {
      metrics.trouble = reason;
    },
    checkPath: () => {},
  };
}
