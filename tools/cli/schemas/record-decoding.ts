// For `ottla consume`: decodes keys and values, and says once why some are not decoded. The code
// for schemas is loaded when a record first needs it.
import {
  type Decoded,
  type Decoders,
  decoderOf,
  decodeUnregistered,
  isPlainDecoder,
  type PartName,
  problemIn,
} from "../../../base/formats/decoders.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import type { ConnectionConfig } from "../../../client/core.ts";
import { hasClientCode } from "../../../client/errors.ts";
import type { ConsumerRecord } from "../../../client/index.ts";
import type { SchemaCache } from "../../../client/schemas/schema-cache.ts";
import { schemaKeyOf } from "../../../proto/schemas/framing.ts";
import { Undecoded } from "../../../registry/tools/filter.ts";
import type { RecordDecoder } from "../../../registry/tools/record-decoder.ts";
import type { CommandConnection } from "../options/connection.ts";
import { progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";

const notesMax = 10;

export class RecordDecoding {
  readonly decoders: Decoders;
  readonly undecoded = new Undecoded();
  readonly #connection: CommandConnection;
  readonly #signal: AbortSignal;
  #registry: SchemaCache | null = null;
  #decoder: RecordDecoder | null = null;
  #hasRegistry = true;
  /** Why it is unknown whether the brokers have a registry. */
  #refusal: Decoded | null = null;
  #notes = 0;

  /** The connections close when `signal` aborts. */
  constructor(decoders: Decoders, connection: CommandConnection, signal: AbortSignal) {
    this.decoders = decoders;
    this.#connection = connection;
    this.#signal = signal;
    signal.addEventListener("abort", () => this.#close(), { once: true });
  }

  /** Whether `decode` needs the registry. Ids begin at 1, so small binary numbers do not. */
  applies(record: ConsumerRecord, part: PartName): boolean {
    if (!schemaKeyOf(record[part], part, record.headers)) return false;
    return this.#hasRegistry && !isPlainDecoder(decoderOf(this.decoders, part));
  }

  /** Waits while the registry is unavailable, and rejects when the signal aborts. One call at a time. */
  async decode(record: ConsumerRecord, part: PartName): Promise<Decoded | null> {
    const name = decoderOf(this.decoders, part);
    if (!this.applies(record, part)) return this.unregistered(record, part);
    if (this.#refusal !== null) return this.#refusal;
    this.#decoder ??= await this.#connect();
    try {
      return await this.#decoder.decode(record, part, name === "schema" ? null : record.topic);
    } catch (error) {
      if (!hasClientCode(error, "REGISTRY_UNAVAILABLE")) throw error;
      const problem = `${error.message}; to name a registry: --schema-registry URL`;
      if (error.cause !== undefined) return (this.#refusal = { problem, isSkipped: true });
      this.#hasRegistry = false;
      progress(`registered records are not decoded: ${visible(problem)}`);
      return null;
    }
  }

  /** Like `decode`, for a key or value that does not need the registry (see `applies`). */
  unregistered(record: ConsumerRecord, part: PartName): Decoded | null {
    const name = decoderOf(this.decoders, part);
    return name === "schema" && !this.#hasRegistry ? null : decodeUnregistered(name, record[part]);
  }

  /** Reports why a part that is printed is not decoded. */
  note(record: ConsumerRecord, part: PartName, decoded: Decoded | null): void {
    const problem = problemIn(decoded);
    if (problem === null || ++this.#notes > notesMax) return;
    const place = `the ${part} at ${record.topic}-${record.partition}:${record.offset}`;
    const last = this.#notes === notesMax ? " (further ones are not reported)" : "";
    progress(`${place} is printed undecoded: ${visible(problem)}${last}`);
  }

  /** For a record that does not match. Reports the first undecoded one, and in the end how many. */
  passOver(record: ConsumerRecord): null {
    if (!this.undecoded.passOver(record) || this.undecoded.count > 1) return null;
    const place = `${record.topic}-${record.partition}:${record.offset}`;
    progress(`--where skips ${place}, which could not be decoded (${visible(this.undecoded.problem!)})`);
    return null;
  }

  #close(): void {
    this.#registry?.close();
    const { count } = this.undecoded;
    if (count > 1) progress(`--where skipped ${count} records that could not be decoded`);
  }

  async #connect(): Promise<RecordDecoder> {
    const { openSchemaCache } = await import("../../../client/schemas/schema-cache.ts");
    const { RecordDecoder } = await import("../../../registry/tools/record-decoder.ts");
    this.#signal.throwIfAborted();
    const connection: ConnectionConfig = {
      ...this.#connection,
      onEvent(event) {
        if (event.kind === "registryUnavailable" && event.attempts === 3)
          progress("still waiting for the schema registry; --no-decode prints the records without it");
      },
    };
    this.#registry = openSchemaCache(realClientEnv(), connection, { waitsIfDenied: false });
    return new RecordDecoder(this.#registry);
  }
}
