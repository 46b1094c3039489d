// core: a whole registry in memory, which responds synchronously.
import type { RegistryDeps, RegistryRecord, RegistryRequest, RegistryResponse } from "./exchange.ts";
import { RegistryCore } from "./registry-core.ts";
import { replay } from "./replay.ts";
import { mediaTypes } from "./responses.ts";
import { emptyState, type RegistryState } from "./state.ts";

/** `target` is a path with an optional query. `body` is sent as JSON. */
export function jsonRequest(method: string, target: string, body?: unknown): RegistryRequest {
  const mark = target.includes("?") ? target.indexOf("?") : target.length;
  return {
    method,
    path: target.slice(0, mark),
    query: target.slice(mark + 1),
    headers: { "content-type": mediaTypes[0] },
    body: body === undefined ? "" : JSON.stringify(body),
  };
}

export class MemoryRegistry {
  readonly #md5: RegistryDeps["md5"];
  readonly #core: RegistryCore;
  readonly #log: RegistryRecord[];
  #state: RegistryState;

  /** `records` are those that `_schemas` already has. */
  constructor(md5: RegistryDeps["md5"], records: readonly RegistryRecord[] = []) {
    this.#md5 = md5;
    this.#core = new RegistryCore({ md5, clusterId: () => "memory" });
    this.#log = [...records];
    this.#state = replay(emptyState, records, md5);
  }

  get state(): RegistryState {
    return this.#state;
  }

  /** What `_schemas` would contain. */
  get records(): readonly RegistryRecord[] {
    return this.#log;
  }

  handle(request: RegistryRequest): RegistryResponse {
    const { records, response } = this.#core.decide(this.#state, request);
    for (const record of records) this.#log.push(record);
    this.#state = replay(this.#state, records, this.#md5);
    return response;
  }

  /** For routes that respond with JSON. */
  call<ResponseBody = unknown>(
    method: string,
    target: string,
    body?: unknown,
  ): { status: number; json: ResponseBody } {
    const response = this.handle(jsonRequest(method, target, body));
    return { status: response.status, json: JSON.parse(response.body) as ResponseBody };
  }
}
