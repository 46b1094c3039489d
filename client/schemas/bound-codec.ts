// port: a codec that needs schemas from a registry. They are fetched beforehand, so `encode` and `decode`
// stay synchronous.
import type { SchemaSource } from "./schema-source.ts";

export type RecordHeaders = readonly { readonly key: string; readonly value: Uint8Array | null }[];

export interface CodecBinding {
  readonly topic: string;
  readonly part: "key" | "value";
  readonly registry: SchemaSource;
}

/** A key or value that was checked and captured before its schema id was known. */
export interface EarlyBytes {
  /** Has about the final size. */
  readonly draft: Uint8Array | null;
  /** Requires `readyToEncode`. Throws like `encode`. */
  finish(): Uint8Array | null;
}

/**
 * What `Codec.bind` returns. The two `ready` calls return undefined if nothing is missing. Their promises
 * reject as those of the `SchemaSource` do, and never because of a bad record: `decode` throws for that.
 */
export interface BoundCodec<Out, In = Out> {
  readonly name: string;
  readyToEncode(): Promise<void> | undefined;
  /** Requires `readyToEncode`. */
  encode(value: In): Uint8Array | null;
  /**
   * Like `encode`, but does not require `readyToEncode`. Without it, a producer keeps the value itself while
   * it waits, and reports an invalid one only afterwards.
   */
  encodeEarly?(value: In): EarlyBytes;
  readyToDecode(bytes: Uint8Array | null, headers?: RecordHeaders): Promise<void> | undefined;
  /**
   * Requires `readyToDecode`. If the schema has left the cache since, it throws ClientError
   * REGISTRY_UNAVAILABLE, which is not a bad record: call `readyToDecode` again.
   */
  decode(bytes: Uint8Array | null, headers?: RecordHeaders): Out;
}
