// core: whole requests and responses as they are on a connection: four bytes of length, a header, a body.
// Encoders return the length bytes too; decoders take a frame without them, as FrameSplitter yields it. Only
// this file knows which header goes with which API version.
//
// Source: https://kafka.apache.org/protocol#protocol_messages, KIP-482, KIP-511
import { ErrorCode } from "../errors.ts";
import { type ApiDefinition, apiByKey, apis } from "./apis.ts";
import { noteSize, readMessage, sizeHintOf, writeMessage } from "./codec.ts";
import { skipTagged } from "./compile.ts";
import type { MetadataRequest, RequestHeader, ResponseHeader } from "./generated/messages.ts";
import { Reader } from "./reader.ts";
import { field, type Input, inVersions, isFlexible, message } from "./schema.ts";
import { joinChunks, Writer } from "./writer.ts";

export const requestHeader = message<RequestHeader>(
  "RequestHeader",
  { kind: "header", versions: "0-2", flexible: "2+" },
  [
    field("requestApiKey", "int16", "0+"),
    field("requestApiVersion", "int16", "0+"),
    field("correlationId", "int32", "0+"),
    field("clientId", "string", "1+; null 1+; inflexible; ignorable"),
  ],
);

export const responseHeader = message<ResponseHeader>(
  "ResponseHeader",
  { kind: "header", versions: "0-1", flexible: "1+" },
  [field("correlationId", "int32", "0+")],
);

export interface OutgoingRequest<Req, Res> {
  readonly api: ApiDefinition<Req, Res>;
  readonly version: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  readonly body: Input<Req>;
}

export interface OutgoingResponse<Req, Res> {
  readonly api: ApiDefinition<Req, Res>;
  readonly version: number;
  readonly correlationId: number;
  readonly body: Input<Res>;
}

export interface RequestHead {
  readonly apiKey: number;
  readonly apiVersion: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  /** Where the body begins in the frame. Valid only for a known API and version. */
  readonly bodyAt: number;
}

/** Reserved for the header, beside the body's size hint. */
const headerRoomBytes = 64;

function requestHeaderVersion(api: ApiDefinition, version: number): number {
  return isFlexible(api.request, version) ? 2 : 1;
}

/** ApiVersions responses always have the old header: the client may not know flexible versions (KIP-511). */
function responseHeaderVersion(api: ApiDefinition, version: number): number {
  return api.key !== apis.ApiVersions.key && isFlexible(api.response, version) ? 1 : 0;
}

function startFrame(sizeHint: number): Writer {
  const writer = new Writer(sizeHint + headerRoomBytes);
  writer.int32(0);
  return writer;
}

function finishFrame(writer: Writer): Uint8Array[] {
  const bytes = writer.size - 4;
  const parts = writer.finish();
  const first = parts[0]!;
  first[0] = bytes >>> 24;
  first[1] = bytes >>> 16;
  first[2] = bytes >>> 8;
  first[3] = bytes;
  return parts;
}

/**
 * The frame in chunks, to be written in order. Large byte strings of the body are chunks of their own,
 * uncopied.
 */
export function encodeRequestParts<Req, Res>(request: OutgoingRequest<Req, Res>): Uint8Array[] {
  const { api, version, correlationId, clientId, body } = request;
  const writer = startFrame(sizeHintOf(api.request, version));
  const header = { requestApiKey: api.key, requestApiVersion: version, correlationId, clientId };
  writeMessage(writer, requestHeader, requestHeaderVersion(api, version), header);
  writeMessage(writer, api.request, version, body);
  const parts = finishFrame(writer);
  noteSize(api.request, version, writer.copiedBytes);
  return parts;
}

/** The frame in one buffer, which belongs to the caller. */
export function encodeRequest<Req, Res>(request: OutgoingRequest<Req, Res>): Uint8Array {
  return joinChunks(encodeRequestParts(request));
}

/** As `encodeRequestParts`. */
export function encodeResponseParts<Req, Res>(response: OutgoingResponse<Req, Res>): Uint8Array[] {
  const { api, version, correlationId, body } = response;
  const writer = startFrame(sizeHintOf(api.response, version));
  writer.int32(correlationId);
  // The header has no tagged fields.
  if (responseHeaderVersion(api, version) === 1) writer.uvarint(0);
  writeMessage(writer, api.response, version, body);
  const parts = finishFrame(writer);
  noteSize(api.response, version, writer.copiedBytes);
  return parts;
}

/** As `encodeRequest`. */
export function encodeResponse<Req, Res>(response: OutgoingResponse<Req, Res>): Uint8Array {
  return joinChunks(encodeResponseParts(response));
}

/** Throws ProtocolError. Unknown APIs and versions pass: the caller checks them. */
export function decodeRequestHeader(frame: Uint8Array): RequestHead {
  const reader = new Reader(frame, 0, true);
  const apiKey = reader.int16();
  const apiVersion = reader.int16();
  const api = apiByKey(apiKey);
  const known = api !== null && inVersions(api.request.versions, apiVersion);
  const correlationId = reader.int32();
  // The client id never uses the compact encoding: a broker reads it before it has checked the version.
  const length = reader.length16();
  const clientId = length < 0 ? null : reader.text(length);
  if (known && requestHeaderVersion(api, apiVersion) === 2) skipTagged(reader);
  return { apiKey, apiVersion, correlationId, clientId, bodyAt: reader.at };
}

/**
 * The body of a request of a known API and version. Byte strings in it are views into the frame. Bytes after
 * it are ignored, as in Kafka: librdkafka sends some after a Metadata request for all topics. Throws
 * ProtocolError.
 */
export function decodeRequestBody<Req, Res>(
  api: ApiDefinition<Req, Res>,
  head: RequestHead,
  frame: Uint8Array,
): Req {
  const reader = new Reader(frame, head.bodyAt, true);
  const body = readMessage(reader, api.request, head.apiVersion);
  if (api.key === apis.Metadata.key && head.apiVersion === 0) {
    // Version 0 has no null: its empty list asks for all topics, as null does in later versions.
    const metadata = body as unknown as MetadataRequest;
    if (metadata.topics?.length === 0) metadata.topics = null;
  }
  return body;
}

/** The API key of a request; -1: the frame is too short. */
export function apiKeyOf(frame: Uint8Array): number {
  return frame.length < 2 ? -1 : (frame[0]! << 8) | frame[1]!;
}

export function correlationIdOf(frame: Uint8Array): number {
  return new Reader(frame, 0).int32();
}

/**
 * Byte strings in the body are views into the frame. An ApiVersions response with UNSUPPORTED_VERSION is
 * always in version 0 (KIP-511). Throws ProtocolError.
 */
export function decodeResponse<Req, Res>(
  api: ApiDefinition<Req, Res>,
  version: number,
  frame: Uint8Array,
): { correlationId: number; body: Res } {
  const reader = new Reader(frame, 0);
  const { correlationId } = readMessage(reader, responseHeader, responseHeaderVersion(api, version));
  let bodyVersion = version;
  if (api.key === apis.ApiVersions.key) {
    const errorCode = new Reader(frame, reader.at).int16();
    if (errorCode === ErrorCode.UNSUPPORTED_VERSION) bodyVersion = 0;
  }
  const body = readMessage(reader, api.response, bodyVersion);
  return { correlationId, body };
}

/**
 * The response to ApiVersions in an unknown version: in version 0, with the versions of ApiVersions itself.
 */
export function encodeApiVersionsFallback(correlationId: number): Uint8Array {
  const { min, max } = apis.ApiVersions.offered;
  return encodeResponse({
    api: apis.ApiVersions,
    version: 0,
    correlationId,
    body: {
      errorCode: ErrorCode.UNSUPPORTED_VERSION,
      apiKeys: [{ apiKey: apis.ApiVersions.key, minVersion: min, maxVersion: max }],
    },
  });
}
