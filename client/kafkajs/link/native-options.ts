// Maps the options of kafkajs to connection options. kafkajs checks none of them, so values are converted and
// clamped to what the native client accepts.
import type { KafkaConfig } from "kafkajs";
import { limits } from "../../../base/limits.ts";
import type { ConnectionOptions } from "../../options/connection-options.ts";

/** The options that each producer and consumer has for itself. */
export interface LinkOptions {
  readonly metadataMaxAge?: number | undefined;
  readonly allowAutoTopicCreation?: boolean | undefined;
  readonly maxInFlightRequests?: number | null | undefined;
}

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

export function clamp(value: unknown, min: number, max: number, defaultValue: number): number {
  const number = Number(value ?? defaultValue);
  return Number.isNaN(number) ? defaultValue : Math.min(max, Math.max(min, Math.ceil(number)));
}

/** For limits with which nothing could work unless they are positive. */
function positive(value: unknown, max: number, defaultValue: number): number {
  return clamp(value, 0, max, defaultValue) || defaultValue;
}

export function timeoutsOf(config: KafkaConfig): { socketMs: number; requestMs: number; loginMs: number } {
  const { enforceRequestTimeout = true } = config;
  const socketMs = positive(config.connectionTimeout, dayMs, 1_000);
  const requestMs = enforceRequestTimeout ? positive(config.requestTimeout, hourMs, 30_000) : hourMs;
  // kafkajs grants the longer of these two to a connection that is logging in.
  const loginMs = Math.max(requestMs, 2 * socketMs + positive(config.authenticationTimeout, dayMs, 10_000));
  return { socketMs, requestMs, loginMs };
}

export function nativeOptions(config: KafkaConfig, options: LinkOptions): Partial<ConnectionOptions> {
  const { allowAutoTopicCreation = true } = options;
  const { requestMs, loginMs } = timeoutsOf(config);
  const requestsMax = limits.requestsInFlightPerConnectionMax;
  return {
    clientId: String(config.clientId ?? "") || "kafkajs",
    // The details are up to `Sockets`, which also times the socket.
    ssl: Boolean(config.ssl),
    connectTimeoutMs: Math.min(loginMs, 600_000),
    requestTimeoutMs: requestMs,
    reauthenticateBeforeMs: clamp(config.reauthenticationThreshold, 0, dayMs, 10_000),
    metadataMaxAgeMs: clamp(options.metadataMaxAge, 100, dayMs, 300_000),
    maxRequestsPerConnection: positive(options.maxInFlightRequests, requestsMax, requestsMax),
    allowAutoTopicCreation: Boolean(allowAutoTopicCreation),
  };
}
