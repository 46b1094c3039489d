// port: a place for whole objects, such as a prefix of an S3 bucket or a folder.
//
// A key is a relative path whose parts consist of letters, digits, ".", "_" and "-". Callers never give one
// key two contents, so every call may be repeated. Calls reject with StoreError (base/store-error.ts); one
// that is rejected or aborted may still take effect, even much later.
//
// Some S3 servers, such as SeaweedFS, keep real folders. So no key may be the folder of another, and no name
// may extend that of a folder beside it with "-" or ".": they list "a/b" before "a-b" and "a.b".

export interface ListedObject {
  readonly key: string;
  readonly bytes: number;
}

export interface ObjectPage {
  /** In ascending key order. A page may be empty although more follow, or hold more than 1,000. */
  readonly objects: readonly ListedObject[];
  /** Pass it as `cursor` to get the next page; null after the last one. */
  readonly cursor: string | null;
}

export interface ListQuery {
  /** Empty, or ends with "/". */
  readonly prefix: string;
  /** Lists only greater keys. It need not exist, but must not be the folder of a key. */
  readonly after?: string | undefined;
  readonly cursor?: string | undefined;
}

/** At least one byte: from a position on, or at the end of the object. */
export type ByteRange = { readonly position: number; readonly length: number } | { readonly last: number };

export interface ObjectStore {
  /** Ends with "/", so that appending a key names an object in messages. It holds no secrets. */
  readonly url: string;
  /** Stores `parts`, concatenated. An object is visible only when whole, and durable once this resolves. */
  put(key: string, parts: readonly Uint8Array[], signal?: AbortSignal): Promise<void>;
  /** Null only if the store is reachable and has no such object. The bytes belong to the caller. */
  get(key: string, signal?: AbortSignal): Promise<Uint8Array | null>;
  /** Like `get`. It returns fewer bytes if the object is too short. */
  getRange(key: string, range: ByteRange, signal?: AbortSignal): Promise<Uint8Array | null>;
  /** Reflects every put and delete that has resolved. */
  list(query: ListQuery, signal?: AbortSignal): Promise<ObjectPage>;
  /** At most 1,000 keys, in any order. A missing object is no error. */
  delete(keys: readonly string[], signal?: AbortSignal): Promise<void>;
  close(): void;
}
