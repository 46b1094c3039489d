// Passes on what native clients report: their requests as kafkajs' events, and their log to its logger.
import type { Logger } from "kafkajs";
import type { Log, LogFields } from "../../../base/ports/log.ts";
import type { RequestEvent } from "../../events.ts";
import { apiNameOf, requestTimes } from "../error-translation.ts";
import type { ClientEventKey, Instrumentation } from "../instrumentation.ts";

/** The link reports the three events about requests. CONNECT and DISCONNECT are up to the client. */
export type RequestEvents = Pick<Instrumentation<ClientEventKey>, "emit" | "hasListener">;

const eventKeys = {
  completed: "REQUEST",
  timedOut: "REQUEST_TIMEOUT",
  queueChanged: "REQUEST_QUEUE_SIZE",
} as const;

export function reportRequest(events: RequestEvents, clientId: string, event: RequestEvent): void {
  const key = eventKeys[event.kind];
  if (!events.hasListener(key)) return;
  const broker = event.address;
  if (event.kind === "queueChanged") {
    events.emit(key, { broker, clientId, queueSize: event.queued });
    return;
  }
  const { correlationId, apiKey, version: apiVersion, durationMs } = event;
  const request = { broker, clientId, correlationId, apiName: apiNameOf(event), apiKey, apiVersion };
  const outcome = event.kind === "completed" && {
    size: event.responseBytes,
    duration: Math.round(durationMs),
  };
  events.emit(key, { ...request, ...requestTimes(event), ...outcome });
}

/** Native clients log routine steps as "info", which kafkajs shows by default. Those become DEBUG. */
export function logTo(logger: Logger, common: LogFields = {}): Log {
  const method =
    (level: "debug" | "warn" | "error") =>
    (fields: LogFields, message: string): void => {
      try {
        logger[level](message, { ...common, ...fields, message });
      } catch {
        // The program's log function must not stop a client's background work.
      }
    };
  return {
    debug: method("debug"),
    info: method("debug"),
    warn: method("warn"),
    error: method("error"),
    child: (fields) => logTo(logger, { ...common, ...fields }),
  };
}
