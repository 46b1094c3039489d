// core: audit events as lines of a process's log, for brokers, Connect workers and standalone registries.
import type { Log } from "./ports/log.ts";

const textLengthMax = 1_000;

/** Writes the event at any log level. */
export function logAudit(log: Log, event: object): void {
  log[log.always === undefined ? "info" : "always"]!({ ...shortened(event) }, "audit");
}

/** `name` is the caller's login or else the subject of its certificate, if it has either. */
export function httpPrincipal(name: string | null): string {
  return `User:${name ?? "ANONYMOUS"}`;
}

/** Names and client ids come from clients, and may have 32 KiB each. */
export function shortened<Event extends object>(event: Event): Event {
  let result = event;
  for (const [field, value] of Object.entries(event)) {
    if (typeof value === "string" && value.length > textLengthMax)
      result = { ...result, [field]: `${value.slice(0, textLengthMax)}…` };
  }
  return result;
}
