// shell: responds to the queries of other instances. Requests come from the network, so none of them is
// trusted.

import { messageOf } from "../../base/message-of.ts";
import { hasClientCode } from "../../client/core.ts";
import { codecFor } from "../dsl/codec-types.ts";
import type { Graph } from "../dsl/graph.ts";
import { fromTagged } from "../dsl/tagged-json.ts";
import { StreamsError } from "../errors.ts";
import type { AppSchemas } from "../schemas/app-schemas.ts";
import { Position } from "./key-order.ts";
import { type LocalQueries, unavailable } from "./local-queries.ts";
import {
  encodeValue,
  fromBase64,
  keyBytesMax,
  type LookupRequest,
  type QueryRequest,
  type QueryResponse,
  readRequest,
  type ScanRequest,
  type ScanResponse,
  toBase64,
  writeMessage,
} from "./query-protocol.ts";
import { bindTarget, type QueryTarget, type TargetId, targetById } from "./query-target.ts";
import { RangeQuery } from "./range-query.ts";

/** A page ends with the entry that reaches either limit. */
const pageEntriesMax = 10_000;
const pageBytesMax = 2 * 1024 * 1024;
const scansMax = 32;

export class QueryResponder {
  readonly #graph: Graph;
  readonly #topology: string;
  readonly #local: LocalQueries;
  readonly #schemas: AppSchemas | null;
  #scans = 0;

  constructor(graph: Graph, topology: string, local: LocalQueries, schemas: AppSchemas | null = null) {
    this.#graph = graph;
    this.#topology = topology;
    this.#local = local;
    this.#schemas = schemas;
  }

  /** Never rejects. */
  async respond({ path, body }: QueryRequest, signal: AbortSignal): Promise<QueryResponse> {
    const route = /^\/(?:query|rows\/(\d{1,9}))(?:\?(.*))?$/.exec(path);
    if (route === null) return refusal(404, "the routes are POST /query and POST /rows/OPERATOR");
    if (new URLSearchParams(route[2]).get("topology") !== this.#topology)
      return refusal(409, "it runs another version of the application");
    try {
      if (route[1] !== undefined) return this.#legacyLookup(Number(route[1]), body);
      const request = readRequest(body);
      if (request === null) return refusal(400, "the request is malformed");
      return request.kind === "lookup" ? this.#lookUp(request) : await this.#scan(request, signal);
    } catch (error) {
      return refusal(statusOf(error), messageOf(error));
    }
  }

  #target(id: TargetId): QueryTarget {
    const target = targetById(this.#graph, id);
    if (target !== null) return bindTarget(target, this.#schemas);
    throw new StreamsError("INVALID_OPTION", `there is no table or store ${JSON.stringify(id)}`);
  }

  /** The caller assumes that a 204 covers every task of this instance, so `get` must have read them all. */
  #legacyLookup(operator: number, key: Uint8Array): QueryResponse {
    if (key.length > keyBytesMax) return refusal(413, `a key may have at most ${keyBytesMax} bytes`);
    const target = this.#target(operator);
    const value = this.#local.get(
      target,
      decoding("key", () => target.key.decode(key)),
    );
    if (value === null) return { status: 204, body: new Uint8Array() };
    return { status: 200, body: codecFor(target.value, "value", target.label).encode(value)! };
  }

  #lookUp(request: LookupRequest): QueryResponse {
    const target = this.#target(request.target);
    const key = decoding("key", () => target.key.decode(fromBase64(request.key)));
    const { value, covered } = this.#local.lookUp(target, key);
    const body = writeMessage({ value: value === null ? null : encodeValue(target, value), covered });
    return { status: 200, body };
  }

  async #scan(request: ScanRequest, signal: AbortSignal): Promise<QueryResponse> {
    const target = this.#target(request.target);
    const { query, after } = decoding("range", () => readScan(target, request));
    if (this.#scans >= scansMax) throw unavailable("too many range queries are in progress");
    this.#scans++;
    try {
      const entries: ScanResponse["entries"][number][] = [];
      let bytes = 0;
      for await (const { position, value } of this.#local.scan(query, request.partition, after, signal)) {
        const key = toBase64(position.bytes);
        const text = encodeValue(target, value);
        entries.push([[key, position.start, position.end], text]);
        bytes += key.length + text.length;
        if (entries.length >= Math.min(query.limit, pageEntriesMax) || bytes >= pageBytesMax)
          return { status: 200, body: writeMessage({ entries, isLast: false }) };
      }
      return { status: 200, body: writeMessage({ entries, isLast: true }) };
    } finally {
      this.#scans--;
    }
  }
}

function readScan(
  target: QueryTarget,
  { options, key, after }: ScanRequest,
): { readonly query: RangeQuery; readonly after: Position | null } {
  const codec = target.plainKey;
  const given = fromTagged(options) as object;
  const query = target.isWindowed
    ? RangeQuery.ofWindows("query", target, {
        ...given,
        key: key === null ? null : codec.decode(fromBase64(key)),
      })
    : RangeQuery.ofKeys("query", target, given);
  if (after === null) return { query, after };
  return { query, after: new Position(codec, codec.decode(fromBase64(after[0])), after[1], after[2]) };
}

function decoding<T>(what: string, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    if (statusOf(error) === 503) throw error;
    throw new StreamsError("INVALID_OPTION", `the ${what} is malformed: ${(error as Error).message}`, error);
  }
}

function statusOf(error: unknown): number {
  if (hasClientCode(error, "REGISTRY_UNAVAILABLE")) return 503;
  const code = error instanceof StreamsError ? error.code : null;
  if (code === "STORE_UNAVAILABLE" || code === "CLOSED") return 503;
  return code === "INVALID_OPTION" || code === "INVALID_TOPOLOGY" ? 400 : 422;
}

function refusal(status: number, message: string): QueryResponse {
  return { status, body: Buffer.from(`${message.slice(0, 1_000)}\n`) };
}
