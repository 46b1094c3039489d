// core: turns the result or the error of a handler into the bytes that its client gets.
import { InvariantError } from "../../base/assert.ts";
import type { Host } from "../../base/ports/env.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { buildErrorResponse, replaceNewErrors } from "../../proto/kafka/api.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { encodeResponseParts } from "../../proto/kafka/frames.ts";
import type { ProduceResponse } from "../../proto/kafka/generated/messages.ts";
import { encodePlainProduceResponse } from "../../proto/kafka/produce-codec.ts";
import type { DecodedRequest } from "./decode-request.ts";
import type { ListenerMetrics } from "./listener-metrics.ts";

interface EncoderContext {
  readonly host: Host;
  readonly metrics: ListenerMetrics;
}

type ConnectionLog = (level: "warn" | "error", fields: object, message: string) => void;

export class ResponseEncoder {
  readonly #context: EncoderContext;
  readonly #log: ConnectionLog;

  constructor(context: EncoderContext, log: ConnectionLog) {
    this.#context = context;
    this.#log = log;
  }

  /** Null: the response of this API cannot carry the error. */
  errorResponse({ api, body }: DecodedRequest, error: unknown): unknown {
    if (error instanceof InvariantError) this.#context.host.halt(`${api.name}: ${error.message}`);
    const isExpected = error instanceof BrokerError;
    if (!isExpected) {
      const text = error instanceof Error ? (error.stack ?? error.message) : error;
      this.#log("error", { api: api.name, error: text }, "a request failed with an unexpected error");
    }
    const name = isExpected ? error.errorName : "UNKNOWN_SERVER_ERROR";
    this.#context.metrics.requestErrors.add(1, { request: api.name, error: name });
    const requestError = isExpected
      ? { code: error.code, message: error.message }
      : { code: ErrorCode.UNKNOWN_SERVER_ERROR, message: "the broker failed; see its log" };
    const response = buildErrorResponse(api, body, requestError);
    if (response === null) {
      const fields = { api: api.name, error: name, reason: requestError.message };
      this.#log("warn", fields, "closing a client connection: its request cannot be served");
    }
    return response;
  }

  encode({ api, head, expectsResponse }: DecodedRequest, response: unknown): readonly Uint8Array[] | "close" {
    // With acks=0 a closed connection is the only way to report an error.
    if (!expectsResponse) return hasError(response as ProduceResponse | null) ? "close" : [];
    if (response === null) return "close";
    const { apiVersion: version, correlationId } = head;
    try {
      if (api.key === apis.Produce.key) {
        const frame = encodePlainProduceResponse(version, correlationId, response as ProduceResponse);
        if (frame !== null) return [frame];
      }
      replaceNewErrors(api, version, response);
      return encodeResponseParts({ api, version, correlationId, body: response as object });
    } catch (error) {
      const fields = { api: api.name, version, error: String(error) };
      this.#log("error", fields, "closing a client connection: a response could not be encoded");
      return "close";
    }
  }
}

function hasError(response: ProduceResponse | null): boolean {
  if (response === null) return true;
  return response.responses.some(({ partitionResponses }) =>
    partitionResponses.some(({ errorCode }) => errorCode !== ErrorCode.NONE),
  );
}
