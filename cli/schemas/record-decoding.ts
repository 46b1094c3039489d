// adapter: for `ottla consume`: decodes registered keys and values, and says once why some are not decoded.
import { realClientEnv } from "../../base/real/client-env.ts";
import { hasClientCode } from "../../client/errors.ts";
import type { ConsumerRecord } from "../../client/index.ts";
import { openSchemaCache, type SchemaCache } from "../../client/schemas/schema-cache.ts";
import { RecordDecoder } from "../../registry/tools/record-decoder.ts";
import type { CommandConnection } from "../commands/connection.ts";
import { progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";

/** As JSON text. Null for a part that is not decoded. */
export interface DecodedParts {
  readonly key: string | null;
  readonly value: string | null;
}

const notesMax = 10;

export class RecordDecoding {
  readonly #registry: SchemaCache;
  readonly #decoder: RecordDecoder;
  #hasRegistry = true;
  #notes = 0;

  constructor(connection: CommandConnection) {
    this.#registry = openSchemaCache(realClientEnv(), {
      ...connection,
      onEvent(event) {
        if (event.kind === "registryUnavailable" && event.attempts === 3)
          progress("still waiting for the schema registry; --no-decode prints the records without it");
      },
    });
    this.#decoder = new RecordDecoder(this.#registry);
  }

  /** Waits while the registry is away. Null if `close` was called meanwhile. */
  async decode(record: ConsumerRecord): Promise<DecodedParts | null> {
    try {
      return { key: await this.#part(record, "key"), value: await this.#part(record, "value") };
    } catch (error) {
      if (hasClientCode(error, "CLOSED")) return null;
      throw error;
    }
  }

  async #part(record: ConsumerRecord, part: "key" | "value"): Promise<string | null> {
    if (!this.#hasRegistry) return null;
    const decoded = await this.#decoder.decode(record[part], part, record.headers).catch((error: unknown) => {
      if (!hasClientCode(error, "REGISTRY_UNAVAILABLE")) throw error;
      this.#hasRegistry = false;
      return { problem: `${error.message}; to name a registry: --schema-registry URL` };
    });
    if (decoded === null || "json" in decoded) return decoded?.json ?? null;
    if ("text" in decoded) return decoded.text;
    if (++this.#notes <= notesMax) {
      const place = `the ${part} at ${record.topic}-${record.partition}:${record.offset}`;
      const last = this.#notes === notesMax ? " (further ones are not reported)" : "";
      progress(`${place} is printed undecoded: ${visible(decoded.problem)}${last}`);
    }
    return null;
  }

  close(): void {
    this.#registry.close();
  }
}
