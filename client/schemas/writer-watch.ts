// shell: notices when the registry loses a schema that a client writes with, as after a permanent deletion.
// Brokers accept such records, but nobody can decode them.
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { RegisteredSchema } from "../../proto/schemas/types.ts";
import { ClientError } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import type { RegistryClient } from "./registry-client.ts";
import type { StoredSchema } from "./registry-responses.ts";

/** The first check only learns the registry's text of the schema, which a short program does not need. */
const firstCheckMs = 1_000;
const checkEveryMs = 20_000;

interface Watched {
  readonly id: number;
  readonly subject: string;
  stored: StoredSchema | null;
  refusal: ClientError | undefined;
}

export class WriterWatch {
  readonly #clock: Clock;
  readonly #client: RegistryClient;
  readonly #watched = new Map<string, Watched>();
  readonly #bySchema = new WeakMap<RegisteredSchema, Watched>();
  readonly #timers = new Map<Watched, Timer>();
  /** One request at a time, however many schemas there are. */
  #lastCheck: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(clock: Clock, client: RegistryClient) {
    this.#clock = clock;
    this.#client = client;
  }

  /** Starts watching a schema that the registry has just returned for `subject`. */
  add(subject: string, schema: RegisteredSchema): void {
    const key = `${schema.id} ${subject}`;
    let watched = this.#watched.get(key);
    // The id may name another schema by now, so writers of the lost schema keep their entry and its refusal.
    if (watched === undefined || watched.refusal !== undefined) {
      watched = { id: schema.id, subject, stored: null, refusal: undefined };
      this.#watched.set(key, watched);
      this.#schedule(watched, firstCheckMs);
    }
    this.#bySchema.set(schema, watched);
  }

  refusalOf(schema: RegisteredSchema): ClientError | undefined {
    return this.#bySchema.get(schema)?.refusal;
  }

  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers.values()) timer.cancel();
  }

  #schedule(watched: Watched, delayMs: number): void {
    if (this.#isClosed) return;
    const timer = this.#clock.after(delayMs, () => {
      this.#lastCheck = this.#lastCheck
        .then(() => this.#check(watched))
        // A registry that is away says nothing about the schema.
        .catch(() => {})
        .then(() => this.#schedule(watched, checkEveryMs));
    });
    this.#timers.set(watched, timer);
  }

  async #check(watched: Watched): Promise<void> {
    const { id, subject, stored } = watched;
    const found = await this.#fetch(watched);
    // Another registry behind the same URL may print the same schema differently.
    const isKept =
      found !== null &&
      (stored === null ||
        stored.text === found.text ||
        (await this.#client.lookUp(subject, stored, { deleted: true }))?.id === id);
    if (isKept) {
      watched.stored = found;
      watched.refusal = undefined;
      return;
    }
    const what = found === null ? "has been deleted permanently" : "has been replaced by another schema";
    watched.refusal = new ClientError(
      "SCHEMA_REFUSED",
      `schema ${id} of ${quote(subject)} ${what}, so records with that id cannot be read. Import it ` +
        "under the same id, or restart this writer to get a new id",
    );
  }

  /** Asks twice, because a node of Confluent's registry can lag behind the one that assigned the id. */
  async #fetch({ id, subject }: Watched): Promise<StoredSchema | null> {
    // Records stay readable while any subject of the context has the id.
    const context = /^:\.[^:]*:/.exec(subject)?.[0];
    const options = context === undefined ? {} : { subject: context };
    return (await this.#client.schema(id, options)) ?? (await this.#client.schema(id, options));
  }
}
