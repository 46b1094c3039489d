// Decodes the keys and values of one request. Unlike a consumer, it does not wait for a registry
// that is away: a page can still show the bytes.
import {
  type Decoders,
  decoderOf,
  decodeUnregistered,
  isPlainDecoder,
} from "../../../../base/formats/decoders.ts";
import type { RecordContent } from "../../../../base/formats/record-line.ts";
import { realClientEnv } from "../../../../base/real/client-env.ts";
import { type ConnectionConfig, hasClientCode } from "../../../../client/core.ts";
import { openSchemaCache, type SchemaCache } from "../../../../client/shells.ts";
import { schemaKeyOf } from "../../../../proto/schemas/framing.ts";
import { Undecoded } from "../../../../registry/tools/filter.ts";
import { type Decoded, RecordDecoder } from "../../../../registry/tools/record-decoder.ts";
import { timeouts } from "../context.ts";
import { ProblemError } from "../problem.ts";

const attemptsMax = 2;
const retryDelayMs = 5_000;
/** Outlives a request, so that a record opens as it was listed. */
const schemaUses = new WeakMap<ConnectionConfig, Set<string>>();

export interface TopicDecoders extends Decoders {
  readonly topic: string;
}

export class Decoding {
  readonly decoders: TopicDecoders;
  readonly undecoded = new Undecoded();
  readonly #connection: ConnectionConfig;
  readonly #signal: AbortSignal;
  #open: { cache: SchemaCache; decoder: RecordDecoder } | null = null;
  #outage: { message: string; atMs: number } | null = null;
  #hasRegistry = true;

  /** The connections close when `signal` aborts. */
  constructor(connection: ConnectionConfig, signal: AbortSignal, decoders: TopicDecoders) {
    this.decoders = decoders;
    this.#connection = connection;
    this.#signal = signal;
    signal.addEventListener("abort", () => this.#close(), { once: true });
  }

  /** Whether `decode` needs the registry. */
  applies(record: RecordContent, part: "key" | "value"): boolean {
    if (!schemaKeyOf(record[part], part, record.headers)) return false;
    return this.#hasRegistry && !isPlainDecoder(decoderOf(this.decoders, part));
  }

  /** Null if the part is shown as it is stored. Rejects if the registry is away. */
  async decode(record: RecordContent, part: "key" | "value"): Promise<Decoded | null> {
    const decoder = decoderOf(this.decoders, part);
    if (decoder === "schema" && !this.#hasRegistry) return { problem: "the cluster has no schema registry" };
    if (!this.applies(record, part)) return decodeUnregistered(decoder, record[part]);
    const topic = decoder === "schema" ? null : this.decoders.topic;
    this.#signal.throwIfAborted();
    if (this.#outage === null || performance.now() - this.#outage.atMs > retryDelayMs) {
      try {
        return await (this.#open ??= this.#connect()).decoder.decode(record, part, topic);
      } catch (error) {
        this.#signal.throwIfAborted();
        if (hasClientCode(error, "REGISTRY_UNAVAILABLE")) {
          // If the error has a cause, the lookup failed, so the cluster may still have a registry.
          this.#hasRegistry = error.cause !== undefined;
          if (!this.#hasRegistry) return await this.decode(record, part);
          this.#outage = { message: error.message, atMs: performance.now() };
        } else if (this.#outage === null || !hasClientCode(error, "CLOSED")) throw error;
      }
    }
    throw new ProblemError("unavailable", this.#outage.message);
  }

  #connect(): { cache: SchemaCache; decoder: RecordDecoder } {
    const connection: ConnectionConfig = {
      ...this.#connection,
      ...timeouts,
      onEvent: (event) => {
        if (event.kind !== "registryUnavailable" || event.attempts < attemptsMax) return;
        this.#outage = { message: event.error.message, atMs: performance.now() };
        this.#close();
      },
    };
    const cache = openSchemaCache(realClientEnv(), connection, { waitsIfDenied: false });
    if (!schemaUses.has(this.#connection)) schemaUses.set(this.#connection, new Set());
    return { cache, decoder: new RecordDecoder(cache, schemaUses.get(this.#connection)) };
  }

  #close(): void {
    this.#open?.cache.close();
    this.#open = null;
  }
}
