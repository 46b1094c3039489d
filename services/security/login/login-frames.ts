// core: the frames of a SASL login. Nothing but SaslHandshake and SaslAuthenticate is decoded here, since the
// sender is not known yet.
import { ErrorCode, ProtocolError } from "../../../proto/errors.ts";
import { buildErrorResponse, isVersionServed } from "../../../proto/kafka/api.ts";
import { apiByKey, apis } from "../../../proto/kafka/apis.ts";
import { defaultMessage } from "../../../proto/kafka/codec.ts";
import {
  decodeRequestBody,
  decodeRequestHeader,
  decodeResponse,
  encodeResponse,
  type RequestHead,
} from "../../../proto/kafka/frames.ts";

export type LoginFrame =
  | { readonly kind: "handshake"; readonly head: RequestHead; readonly mechanism: string }
  /** `head` is null for a bare token, which follows a handshake of version 0. */
  | { readonly kind: "token"; readonly head: RequestHead | null; readonly message: string | null }
  /** `head` is null if the frame is malformed, or its API or version is not served. */
  | { readonly kind: "other"; readonly head: RequestHead | null; readonly name: string };

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Null: it is not UTF-8. Replacing the bad bytes would make different passwords equal. */
function textOf(bytes: Uint8Array): string | null {
  try {
    return utf8.decode(bytes);
  } catch {
    return null;
  }
}

export function bareToken(frame: Uint8Array): LoginFrame {
  return { kind: "token", head: null, message: textOf(frame) };
}

export function readLoginFrame(frame: Uint8Array): LoginFrame {
  try {
    const head = decodeRequestHeader(frame);
    const api = apiByKey(head.apiKey);
    if (api === null || !isVersionServed(api, head.apiVersion))
      return { kind: "other", head: null, name: "an unsupported request" };
    if (api.key === apis.SaslHandshake.key)
      return { kind: "handshake", head, ...decodeRequestBody(apis.SaslHandshake, head, frame) };
    if (api.key !== apis.SaslAuthenticate.key) return { kind: "other", head, name: api.name };
    const { authBytes } = decodeRequestBody(apis.SaslAuthenticate, head, frame);
    return { kind: "token", head, message: textOf(authBytes) };
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return { kind: "other", head: null, name: "a malformed request" };
  }
}

export function handshakeResponse(head: RequestHead, errorCode: number, mechanisms: string[]): Uint8Array[] {
  const { apiVersion: version, correlationId } = head;
  const body = { errorCode, mechanisms };
  return [encodeResponse({ api: apis.SaslHandshake, version, correlationId, body })];
}

export function tokenResponse(
  head: RequestHead | null,
  authBytes: Uint8Array,
  sessionLifetimeMs = 0,
): Uint8Array[] {
  if (head === null) {
    const length = Buffer.alloc(4);
    length.writeInt32BE(authBytes.length);
    return [Buffer.concat([length, authBytes])];
  }
  const { apiVersion: version, correlationId } = head;
  const body = { errorCode: ErrorCode.NONE, errorMessage: null, authBytes, sessionLifetimeMs };
  return [encodeResponse({ api: apis.SaslAuthenticate, version, correlationId, body })];
}

/** Empty if the response cannot carry the error without naming the items of the request. */
export function errorResponse(head: RequestHead | null, code: number, message: string): Uint8Array[] {
  const api = head === null ? null : apiByKey(head.apiKey);
  if (head === null || api === null) return [];
  const body = buildErrorResponse(api, defaultMessage(api.request), { code, message });
  if (body === null) return [];
  const { apiVersion: version, correlationId } = head;
  try {
    const frame = encodeResponse({ api, version, correlationId, body: body as object });
    // Without the error, the response would read as a success: no topics, or no committed offsets.
    const sent = decodeResponse(api, version, frame.subarray(4)).body as { errorCode?: number };
    return sent.errorCode === code ? [frame] : [];
  } catch {
    // This version has no field for the error.
    return [];
  }
}
