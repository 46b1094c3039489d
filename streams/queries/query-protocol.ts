// core: the messages that instances exchange for queries. Both routes take `?topology=HASH`.
//
//   POST /query           a LookupRequest or ScanRequest as JSON; 200 with its response as JSON
//   POST /rows/OPERATOR   the encoded key; 200 with the encoded value, or 204. Version 0.1 knows only this
//                         route, which cannot say which tasks a 204 covers.
//
//   400 malformed   401 wrong token   409 another topology   413 too large
//   422 the query failed   503 try again
import { asBuffer } from "../../base/as-buffer.ts";
import { fromTagged, toTagged } from "../dsl/tagged-json.ts";
import type { QueryTarget, TargetId } from "./query-target.ts";

export interface QueryRequest {
  /** With its query string. */
  readonly path: string;
  readonly body: Uint8Array;
}

export interface QueryResponse {
  readonly status: number;
  readonly body: Uint8Array;
}

/** `signal` aborts when the caller disconnects. Never rejects. */
export type QueryHandler = (request: QueryRequest, signal: AbortSignal) => Promise<QueryResponse>;

/** The transport between instances. */
export interface QueryDeps {
  /** Resolves once it listens, with a function that stops it. */
  serve(address: string, handler: QueryHandler): Promise<() => Promise<void>>;
  /** Rejects with `StreamsError` STORE_UNAVAILABLE if there is no response in time. */
  send(address: string, request: QueryRequest, timeoutMs: number): Promise<QueryResponse>;
}

export const keyBytesMax = 1024 * 1024;

/** Bytes are Base64 in all messages. */
export interface LookupRequest {
  readonly kind: "lookup";
  readonly target: TargetId;
  readonly key: string;
}

export interface LookupResponse {
  readonly value: string | null;
  /** Without a value: the partitions whose tasks were read and do not have the key. */
  readonly covered: readonly number[];
}

/** An encoded key, and the start and end of its window. */
export type WirePosition = readonly [key: string, start: number, end: number];

/** Requests the next page of one task. The server keeps no cursor, so any later owner can continue. */
export interface ScanRequest {
  readonly kind: "scan";
  readonly target: TargetId;
  readonly partition: number;
  /** The options of the query, as `toTagged` writes them. A single key is in `key` instead. */
  readonly options: unknown;
  readonly key: string | null;
  readonly after: WirePosition | null;
}

export interface ScanResponse {
  readonly entries: readonly (readonly [WirePosition, string])[];
  readonly isLast: boolean;
}

type Fields = Readonly<Record<string, unknown>>;

const isText = (value: unknown): boolean => typeof value === "string";
const isIndex = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;
const isPosition = (value: unknown): boolean =>
  Array.isArray(value) && isText(value[0]) && Number.isFinite(value[1]) && Number.isFinite(value[2]);

/** Null if it is malformed. */
export function readRequest(body: Uint8Array): LookupRequest | ScanRequest | null {
  const request = readFields(body);
  const { kind, target, key, partition, after } = request;
  if (!isText(target) && !isIndex(target)) return null;
  const isValid =
    kind === "lookup"
      ? isText(key)
      : kind === "scan" &&
        isIndex(partition) &&
        (key === null || isText(key)) &&
        (after === null || isPosition(after));
  return isValid ? (request as unknown as LookupRequest | ScanRequest) : null;
}

/** Null if it is malformed. */
export function readLookupResponse(body: Uint8Array): LookupResponse | null {
  const { value, covered } = readFields(body);
  const isValid = (value === null || isText(value)) && Array.isArray(covered) && covered.every(isIndex);
  return isValid ? ({ value, covered } as LookupResponse) : null;
}

/** Null if it is malformed. Only the last page may be empty, so every page makes progress. */
export function readScanResponse(body: Uint8Array): ScanResponse | null {
  const { entries, isLast } = readFields(body);
  if (!Array.isArray(entries) || typeof isLast !== "boolean" || (entries.length === 0 && !isLast))
    return null;
  const isValid = entries.every((entry) => Array.isArray(entry) && isPosition(entry[0]) && isText(entry[1]));
  return isValid ? { entries, isLast } : null;
}

function readFields(body: Uint8Array): Fields {
  try {
    return JSON.parse(Buffer.from(body).toString()) ?? {};
  } catch {
    return {};
  }
}

export function writeMessage(
  message: LookupRequest | LookupResponse | ScanRequest | ScanResponse,
): Uint8Array {
  return Buffer.from(JSON.stringify(message));
}

export function toBase64(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("base64");
}

export function fromBase64(text: string): Uint8Array {
  return Buffer.from(text, "base64");
}

/** Plain JSON would turn a Date into a string, but only when the key happens to be on another instance. */
export function encodeValue({ value: codec }: QueryTarget, value: unknown): string {
  return typeof codec === "string" ? JSON.stringify(toTagged(value)) : toBase64(codec.encode(value)!);
}

export function decodeValue({ value: codec }: QueryTarget, text: string): unknown {
  return typeof codec === "string" ? fromTagged(JSON.parse(text)) : codec.decode(fromBase64(text));
}
