// core: decodes a client's request and applies the limits to it, or says why the connection has to be closed.
import { type BrokerError, ProtocolError } from "../../proto/errors.ts";
import { isVersionServed } from "../../proto/kafka/api.ts";
import { type ApiDefinition, apiByKey, apis } from "../../proto/kafka/apis.ts";
import {
  apiKeyOf,
  decodeRequestBody,
  decodeRequestHeader,
  type RequestHead,
} from "../../proto/kafka/frames.ts";
import type { ProduceRequest } from "../../proto/kafka/generated/messages.ts";
import { acksOfProduce } from "../../proto/kafka/produce-codec.ts";
import { Reader, RequestTooLarge } from "../../proto/kafka/reader.ts";
import { screenItems } from "./request-items.ts";

export interface DecodedRequest {
  readonly kind: "request";
  readonly api: ApiDefinition;
  readonly head: RequestHead;
  readonly body: unknown;
  /** False for a Produce with acks=0. */
  readonly expectsResponse: boolean;
  /** If set, the request fails with this error and reaches no handler. */
  readonly excess: BrokerError | null;
}

/** ApiVersions in an unknown version: the client gets version 0 and tries again (KIP-511). */
interface UnknownApiVersions {
  readonly kind: "unknownApiVersions";
  readonly correlationId: number;
}

interface RefusedRequest {
  readonly kind: "refused";
  readonly api: string;
  readonly reason: "malformed" | "too large" | "unknown api" | "unsupported version";
  readonly text: string;
}

/** True for a Produce with acks=0. Reads no further than that field. */
export function isFireAndForget(frame: Uint8Array): boolean {
  if (apiKeyOf(frame) !== apis.Produce.key) return false;
  try {
    const { apiVersion, bodyAt } = decodeRequestHeader(frame);
    return acksOfProduce(new Reader(frame, bodyAt, true), apiVersion) === 0;
  } catch (error) {
    if (error instanceof ProtocolError) return false;
    throw error;
  }
}

export function decodeRequest(frame: Uint8Array): DecodedRequest | UnknownApiVersions | RefusedRequest {
  let api: ApiDefinition | null = null;
  try {
    const head = decodeRequestHeader(frame);
    api = apiByKey(head.apiKey);
    if (api === null || api.offered === null) {
      const name = api?.name ?? `key ${head.apiKey}`;
      return { kind: "refused", api: name, reason: "unknown api", text: `${name} is not served here` };
    }
    const { name } = api;
    if (!isVersionServed(api, head.apiVersion)) {
      if (name === "ApiVersions") return { kind: "unknownApiVersions", correlationId: head.correlationId };
      const { serveFrom, max } = api.offered;
      const text = `${name} is served in versions ${serveFrom} to ${max}, not in ${head.apiVersion}`;
      return { kind: "refused", api: name, reason: "unsupported version", text };
    }
    const body = decodeRequestBody(api, head, frame);
    const expectsResponse = name !== "Produce" || (body as ProduceRequest).acks !== 0;
    return { kind: "request", api, head, body, expectsResponse, excess: screenItems(name, body) };
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    const reason = error instanceof RequestTooLarge ? "too large" : "malformed";
    return { kind: "refused", api: api?.name ?? "unknown", reason, text: error.message };
  }
}
