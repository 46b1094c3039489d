// Turns the errors of the native client into those that kafkajs throws in the same situation. The native
// error, which explains more, is kept as `nativeError`, and its message ends the stack.

import { BrokerError, ErrorCode, errorInfo } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import {
  asError,
  ClientError,
  type ClientErrorCode,
  ConnectionLostError,
  LoginError,
  OffsetOutOfRangeError,
  RequestTimeoutError,
} from "../errors.ts";
import type { RequestInfo } from "../events.ts";
import {
  KafkaJSConnectionClosedError,
  KafkaJSConnectionError,
  KafkaJSError,
  KafkaJSNonRetriableError,
  KafkaJSOffsetOutOfRange,
  KafkaJSProtocolError,
  KafkaJSRequestTimeoutError,
  KafkaJSSASLAuthenticationError,
  KafkaJSServerDoesNotSupportApiKey,
  type ProtocolFacts,
} from "./errors.ts";
import { protocolTexts } from "./link/protocol-texts.ts";

/** Kafka has renamed these since. */
const oldNames: Readonly<Record<number, string>> = {
  [ErrorCode.UNKNOWN_SERVER_ERROR]: "UNKNOWN",
  [ErrorCode.NOT_LEADER_OR_FOLLOWER]: "NOT_LEADER_FOR_PARTITION",
  [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS]: "GROUP_LOAD_IN_PROGRESS",
  [ErrorCode.COORDINATOR_NOT_AVAILABLE]: "GROUP_COORDINATOR_NOT_AVAILABLE",
  [ErrorCode.NOT_COORDINATOR]: "NOT_COORDINATOR_FOR_GROUP",
};

/** What brokers return instead to the older requests of kafkajs. */
const oldCodes: Readonly<Record<number, number>> = {
  [ErrorCode.PRODUCER_FENCED]: ErrorCode.INVALID_PRODUCER_EPOCH,
  [ErrorCode.UNKNOWN_TOPIC_ID]: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  [ErrorCode.INCONSISTENT_TOPIC_ID]: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  [ErrorCode.TRANSACTION_ABORTABLE]: ErrorCode.INVALID_TXN_STATE,
};

/** Where the native client finds out by itself what a broker would tell kafkajs. */
const brokerCodes: Partial<Record<ClientErrorCode, number>> = {
  UNKNOWN_TOPIC: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  NO_LEADER: ErrorCode.LEADER_NOT_AVAILABLE,
  RECORD_TOO_LARGE: ErrorCode.MESSAGE_TOO_LARGE,
  SEQUENCE_BROKEN: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  PRODUCER_FENCED: ErrorCode.INVALID_PRODUCER_EPOCH,
  COMMIT_FENCED: ErrorCode.ILLEGAL_GENERATION,
};

/** Codes that are newer than kafkajs keep their names, where kafkajs calls them all unknown. */
export function protocolFacts(given: number): ProtocolFacts {
  const wanted = oldCodes[given] ?? given;
  const { name, code, retriable, help } = errorInfo(wanted);
  if (code !== wanted)
    return {
      type: "KAFKAJS_UNKNOWN_ERROR_CODE",
      code: -99,
      retriable,
      message: `Unknown error code ${given}`,
    };
  return { type: oldNames[code] ?? name, code, retriable, message: protocolTexts[code] ?? help };
}

export function protocolError(code: number): KafkaJSProtocolError {
  return new KafkaJSProtocolError(protocolFacts(code));
}

/** Errors that are not the native client's, such as those of a program's own functions, stay as they are. */
export function translateError(error: unknown): Error {
  if (!isNative(error)) return isError(error) ? error : asError(error);
  return withNativeError(counterpartOf(error), error);
}

export function withNativeError(translated: Error, error: Error): Error {
  if (translated instanceof KafkaJSError && translated.nativeError === undefined) {
    Object.defineProperty(translated, "nativeError", { value: error });
    translated.stack += `\n  Caused by: ${error.name}: ${error.message}`;
  }
  return translated;
}

/** The broker's refusal as an authentication provider gets it: with the broker's own explanation. */
export function translateRefusal(error: LoginError): Error {
  const { cause } = error;
  if (!(cause instanceof BrokerError)) return translateError(error);
  return new KafkaJSProtocolError({ ...protocolFacts(cause.code), message: cause.message });
}

/** For an error of one of Node's sockets. */
export function socketError(error: Error, broker: string): KafkaJSConnectionError {
  if (error instanceof KafkaJSConnectionError) return error;
  const { message, code } = error as Error & { code: string };
  return new KafkaJSConnectionError(`Connection error: ${message}`, { broker, code });
}

/** A mechanism as the messages of kafkajs spell it. */
export function loginName(mechanism: string): string {
  return mechanism === "AWS" ? "AWS-IAM" : mechanism.replace("SCRAM-SHA-", "SCRAM SHA");
}

export function apiNameOf({ api }: RequestInfo): string {
  return api === apis.FindCoordinator.name ? "GroupCoordinator" : api;
}

/** For a request that has just ended. */
export function requestTimes(request: RequestInfo): {
  createdAt: number;
  sentAt: number;
  pendingDuration: number;
} {
  const sentAt = Date.now() - Math.round(request.durationMs);
  const pendingDuration = Math.round(request.queuedMs);
  return { createdAt: sentAt - pendingDuration, sentAt, pendingDuration };
}

function isNative(error: unknown): error is ClientError | BrokerError {
  return error instanceof ClientError || error instanceof BrokerError;
}

/** Under Jest, Node's own errors are no instances of the global `Error`. */
function isError(value: unknown): value is Error {
  return typeof (value as Error | null | undefined)?.message === "string";
}

function counterpartOf(error: ClientError | BrokerError): Error {
  if (error instanceof BrokerError) return protocolError(error.code);
  if (error instanceof LoginError) return loginFailure(error);
  if (error instanceof RequestTimeoutError) return timeoutOf(error.request);
  if (error instanceof OffsetOutOfRangeError)
    return new KafkaJSOffsetOutOfRange(protocolFacts(ErrorCode.OFFSET_OUT_OF_RANGE), error);
  // One error for each broker that was tried.
  const cause: unknown = error.cause instanceof AggregateError ? error.cause.errors[0] : error.cause;
  if (error instanceof ConnectionLostError) {
    const { host, port } = error.address;
    if (isError(cause)) return socketError(cause, `${host}:${port}`);
    return new KafkaJSConnectionClosedError("Closed connection", { host, port });
  }
  switch (error.code) {
    case "CONNECT_FAILED":
    case "CONNECTION_LOST":
    case "CLUSTER_UNREACHABLE":
    case "TLS_FAILED":
    case "MALFORMED_ANSWER": {
      const inner = isNative(cause) ? counterpartOf(cause) : cause;
      if (inner instanceof KafkaJSError && inner.retriable) return inner;
      return new KafkaJSConnectionError(`Connection error: ${error.message}`);
    }
    case "REQUEST_TIMED_OUT":
      return new KafkaJSRequestTimeoutError(error);
    case "AUTHENTICATION_FAILED":
      return isError(cause) ? cause : new KafkaJSSASLAuthenticationError(error);
    case "UNSUPPORTED_BY_BROKER":
      return unsupported(error);
    case "HANDLER_FAILED":
    case "LISTENER_FAILED":
      return translateError(cause);
  }
  if (isNative(cause)) return counterpartOf(cause);
  if (cause instanceof KafkaJSError) return cause;
  const code = brokerCodes[error.code];
  if (code !== undefined) return protocolError(code);
  return error.retriable ? new KafkaJSError(error) : new KafkaJSNonRetriableError(error);
}

function loginFailure({ mechanism, problem, cause }: LoginError): Error {
  const refusal = cause as BrokerError | undefined;
  const code = refusal?.code;
  if (code === ErrorCode.UNSUPPORTED_SASL_MECHANISM || code === ErrorCode.ILLEGAL_SASL_STATE)
    return protocolError(code);
  const reason = refusal?.message ?? problem;
  return new KafkaJSSASLAuthenticationError(`SASL ${loginName(mechanism)} authentication failed: ${reason}`);
}

function timeoutOf(request: RequestInfo): Error {
  const { address: broker, correlationId, apiKey, version } = request;
  const message = `Request ${apiNameOf(request)}(key: ${apiKey}, version: ${version}) timed out`;
  return new KafkaJSRequestTimeoutError(message, { broker, correlationId, ...requestTimes(request) });
}

function unsupported(error: ClientError): Error {
  const api = Object.values(apis).find(({ name }) => error.message.startsWith(`${name}: `));
  if (api === undefined) return new KafkaJSServerDoesNotSupportApiKey(error);
  const details = { apiKey: api.key, apiName: api.name };
  return new KafkaJSServerDoesNotSupportApiKey(
    "The Kafka server does not support the requested API version",
    details,
  );
}
