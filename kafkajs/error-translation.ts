// Turns the errors of the native client into those that kafkajs throws in the same situation.
import { asError, ClientError } from "../client/errors.ts";
import { BrokerError, ErrorCode, errorInfo } from "../proto/errors.ts";
import {
  KafkaJSConnectionError,
  KafkaJSError,
  KafkaJSProtocolError,
  KafkaJSRequestTimeoutError,
  KafkaJSSASLAuthenticationError,
  KafkaJSServerDoesNotSupportApiKey,
  type ProtocolFacts,
} from "./errors.ts";

/** Kafka has renamed these since. */
const oldNames: Readonly<Record<number, string>> = {
  [ErrorCode.UNKNOWN_SERVER_ERROR]: "UNKNOWN",
  [ErrorCode.NOT_LEADER_OR_FOLLOWER]: "NOT_LEADER_FOR_PARTITION",
  [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS]: "GROUP_LOAD_IN_PROGRESS",
  [ErrorCode.COORDINATOR_NOT_AVAILABLE]: "GROUP_COORDINATOR_NOT_AVAILABLE",
  [ErrorCode.NOT_COORDINATOR]: "NOT_COORDINATOR_FOR_GROUP",
};

export function protocolFacts(code: number): ProtocolFacts {
  const { name, retriable, help } = errorInfo(code);
  return { type: oldNames[code] ?? name, code, retriable, message: help };
}

export function protocolError(code: number): KafkaJSProtocolError {
  return new KafkaJSProtocolError(protocolFacts(code));
}

/** Errors that are not the native client's, such as those of a program's own functions, stay as they are. */
export function translateError(error: unknown): Error {
  if (error instanceof BrokerError) return protocolError(error.code);
  if (!(error instanceof ClientError)) return asError(error);
  switch (error.code) {
    case "CONNECT_FAILED":
    case "CONNECTION_LOST":
    case "CLUSTER_UNREACHABLE":
    case "TLS_FAILED":
      return new KafkaJSConnectionError(`Connection error: ${error.message}`);
    case "REQUEST_TIMED_OUT":
      return new KafkaJSRequestTimeoutError(error);
    case "AUTHENTICATION_FAILED":
      return new KafkaJSSASLAuthenticationError(error);
    case "UNSUPPORTED_BY_BROKER":
      return new KafkaJSServerDoesNotSupportApiKey(error);
    case "UNKNOWN_TOPIC":
      return protocolError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    default:
      if (error.cause instanceof BrokerError || error.cause instanceof ClientError)
        return translateError(error.cause);
      return new KafkaJSError(error, { retriable: error.retriable });
  }
}
