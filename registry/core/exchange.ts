// port: what goes into the registry's core and comes out of it. All of it is plain data, so that a request
// can be forwarded to the node that writes.

export interface RegistryRequest {
  /** In upper case. */
  readonly method: string;
  /** Not decoded, because subjects may contain `%2F`. */
  readonly path: string;
  /** Not decoded, and without the question mark. */
  readonly query: string;
  /** Names are in lower case. Only `content-type` and `accept` are read. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** Empty if there is none. */
  readonly body: string;
}

export interface RegistryResponse {
  readonly status: number;
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  /** The rest of a long list. Each piece is made on demand, so the list is never in memory. */
  readonly rest?: Iterable<string>;
}

export interface RequestClass {
  /**
   * - `memory`: any node may respond from what it has, but only with a success. If the status is not 200, it
   *   catches up and decides again.
   * - `fresh`: a read for which a node must catch up first.
   * - `write`: only the writer decides it, after it has replayed every earlier record.
   * - `fixed`: the response does not depend on the state, such as that for an unknown path.
   */
  readonly kind: "memory" | "fresh" | "write" | "fixed";
  /** The subject in the path. Null for lists, ids, and the global config and mode. */
  readonly subject: string | null;
}

/** A record of the topic `_schemas`. A null value is a tombstone. */
export interface RegistryRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
}

export interface RegistryDecision {
  /** In this order. Every prefix leaves a valid state, from which the request can be repeated. */
  readonly records: readonly { readonly key: Uint8Array; readonly value: Uint8Array | null }[];
  /** To be sent once all records are committed. */
  readonly response: RegistryResponse;
}

export interface RegistryDeps {
  readonly md5: (data: Uint8Array) => Uint8Array;
  /** For `/v1/metadata/id`. */
  readonly clusterId: () => string;
  /** The highest id that may have been given out although the log lacks it. Default: 0. */
  readonly highestLostId?: (highestKnown: number) => number;
}
