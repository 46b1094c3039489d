// Turns the stale keys of a table's topic into delete events, if it is certain that they are the table's.
import type { SourceRecord } from "../../connector.ts";
import type { Capture } from "./capture.ts";
import type { Origin } from "./change-events.ts";
import { type Mark, StaleKeys, startOf } from "./stale-keys.ts";
import { backfillFlag, flagId, repeatWarning } from "./table-flags.ts";
import { type TableFormat, topicNameOf } from "./table-format.ts";
import { fullName } from "./table-selection.ts";

const lostKeys = "retention has removed the oldest records of its topic, which compaction would prevent";
const unreadRows = "no snapshot has put its first rows into the topic";

export class Deletes implements AsyncDisposable {
  /** True once it has deleted a key that a consumer may take for one of another form that is still in use. */
  hasFormerKeys = false;
  readonly #capture: Capture;
  readonly #format: TableFormat;
  readonly #mark: Mark;
  readonly #origin: Origin;
  readonly #keys: StaleKeys;

  constructor(capture: Capture, format: TableFormat, mark: Mark, origin: Origin) {
    const start = startOf(mark, capture.known.sweptOf(fullName(format.target)));
    this.#capture = capture;
    this.#format = format;
    this.#mark = mark;
    this.#origin = origin;
    this.#keys = new StaleKeys(capture.written!, mark, start);
  }

  /** Returns where the table's topic ends now, or the reason why its stale keys cannot be deleted. */
  static async mark(capture: Capture, format: TableFormat): Promise<Mark | string> {
    const name = fullName(format.target);
    if (format.keySchema === null) return "it has no key";
    const topic = capture.topicOfDeletes(format);
    const found = topic === null ? null : await capture.written!.describe(topic);
    if (topic === null || found === null) return "its deletes reach no topic";
    // A table that has been dropped may have left its last rows there.
    const others = [...new Set([...capture.formats.keys(), ...capture.known.names])].filter((other) => {
      const own = capture.formats.get(other);
      const origin = own?.topic ?? topicNameOf(capture.options, other.split(/\.(.*)/s, 2));
      return other !== name && capture.topicOfDeletes(own ?? format, origin) === topic;
    });
    const sharer = others[0] ?? (found.otherWriters[0] && `the connector ${found.otherWriters[0]}`);
    return sharer ? `it shares the topic ${topic} with ${sharer}` : { topic, offsets: found.ends };
  }

  /** Replaces the flag whose repair has not been enough. */
  static flagUndeleted({ flags }: Capture, name: string, reason: string): void {
    flags.raise({
      id: flagId("undeleted-rows", name),
      problem:
        `Consumers may keep rows that ${name} no longer has. The connector cannot find them all, because ` +
        `${reason}. Delete them downstream. Or, once a copy has caught up, remove all the table's rows ` +
        `from it and refill it with \`${flags.command("snapshot", name)}\`. Then dismiss this flag. If all ` +
        `its consumers apply truncate events, add the table to accept.stale.rows. ${repeatWarning}`,
    });
    flags.clear(flagId("stale-rows", name));
  }

  /** Returns the next records, which may be none, or null at the end. */
  async next(): Promise<SourceRecord[] | null> {
    const { done, value: keys } = await this.#keys.pages.next();
    const { form } = this.#keys;
    this.hasFormerKeys ||= !done && form !== null && keys.some((key) => key.form !== form);
    if (this.hasFormerKeys) {
      const { flags } = this.#capture;
      const name = fullName(this.#format.target);
      const problem =
        `Rows of ${name} were deleted under their former keys, which a consumer may take for the current ` +
        "ones. Run the repair once your consumers have caught up.";
      flags.raise(backfillFlag(flags, name, false, problem));
    }
    return done ? null : keys.flatMap((key) => this.#capture.events.remove(this.#format, key, this.#origin));
  }

  /** Call it after the last records. */
  settleFlags(): void {
    const { flags, known } = this.#capture;
    const name = fullName(this.#format.target);
    const hasUnreadRows = !known.wantsRows(name) && known.sweptOf(name) === undefined;
    known.note(name, { swept: this.#mark });
    if (hasUnreadRows) Deletes.flagUndeleted(this.#capture, name, unreadRows);
    else if (!this.#keys.isComplete) Deletes.flagUndeleted(this.#capture, name, lostKeys);
    // Compaction keeps the old bytes of a key that is still equal, as after a new schema id.
    else if (this.hasFormerKeys || !this.#keys.isCompacted) flags.clear(`key-format:${this.#mark.topic}`);
    flags.clear(flagId("stale-rows", name));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#keys.pages.return(undefined).catch(() => {});
  }
}
