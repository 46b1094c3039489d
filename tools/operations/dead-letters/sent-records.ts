// shell: finds out which failed records have already been sent back. A record has several letters if several
// readers failed on it, or if one crashed after writing its letter. In doubt, a record counts as not sent.
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { redriveTopicOf } from "../../../proto/security/redrive-names.ts";
import { Backlog, type LetterOwner, type Unread } from "./backlog.ts";
import { type Bookmark, type ClusterAccess, entriesOf, parseBookmarkKey } from "./bookmarks.ts";
import { type Content, contentOf, fingerprintOf, type Letter, placeOf, recordIdOf } from "./letter.ts";
import { LogReader } from "./log-reader.ts";

export class SentRecords implements Disposable {
  readonly #access: ClusterAccess;
  readonly #backlog: Backlog;
  readonly #signal: AbortSignal | undefined;
  readonly #originals: LogReader;
  readonly #stretches: Unread[] = [];
  /** By record, the time up to which its letters are settled. */
  readonly #ids = new Map<string, number>();

  constructor(access: ClusterAccess, backlog: Backlog, signal: AbortSignal | undefined) {
    this.#access = access;
    this.#backlog = backlog;
    this.#signal = signal;
    this.#originals = new LogReader(access.env, access.connection, "readUncommitted");
  }

  [Symbol.dispose](): void {
    this.#originals.close();
  }

  has(id: string, { record }: Letter): boolean {
    return record.timestamp <= (this.#ids.get(id) ?? Number.NEGATIVE_INFINITY);
  }

  add(ids: Iterable<string>): void {
    for (const id of ids) this.#ids.set(id, Number.POSITIVE_INFINITY);
  }

  async contentOf(letter: Letter): Promise<Content | null> {
    return contentOf(letter, letter.isFromBroker ? await this.#originals.at(letter.origin) : null);
  }

  /**
   * Like `Backlog.unread`, with nothing in doubt: the letters of an interrupted batch count as sent if their
   * copies exist, and otherwise as refused.
   */
  async unread(topic: string, onMissing: (unread: Unread, offsets: number[]) => void): Promise<Unread[]> {
    const all: Unread[] = [];
    for (const unread of await this.#backlog.unread(topic)) {
      const arrived: number[] = await this.#arrived(unread).catch(unlessUnreadable);
      const missing = unread.bookmark.inDoubt.filter((offset) => !arrived.includes(offset));
      if (missing.length > 0) onMissing(unread, missing);
      const refused = [...unread.bookmark.refused, ...missing];
      all.push({ ...unread, bookmark: { ...unread.bookmark, refused, inDoubt: [] } });
    }
    this.#stretches.push(...all);
    return all;
  }

  async #arrived(unread: Unread): Promise<number[]> {
    const { inDoubt, sending } = unread.bookmark;
    if (sending === undefined || inDoubt.length === 0) return [];
    const letters: { offset: number; origin: Letter["origin"]; fingerprint: string }[] = [];
    for await (const [{ offset }, letter] of this.#backlog.read({
      ...unread,
      end: Math.max(...inDoubt) + 1,
    })) {
      const content = letter && inDoubt.includes(offset) ? await this.contentOf(letter) : null;
      if (content !== null)
        letters.push({ offset, origin: letter!.origin, fingerprint: fingerprintOf(content) });
    }
    const { admin } = this.#access;
    const arrived: number[] = [];
    for (const [topic, some] of Map.groupBy(letters, ({ origin }) => sending.to ?? origin.topic)) {
      const starts = await admin.listOffsets({ topic, at: { timestamp: sending.timestamp } });
      const ends = await admin.listOffsets({ topic, at: "latest" });
      for (const [partition, missing] of Map.groupBy(some, ({ origin }) => origin.partition % ends.length)) {
        const stretch = { topic, partition, start: starts[partition]!.offset, end: ends[partition]!.offset };
        for await (const records of stretch.start < 0 ? [] : this.#originals.batches(stretch)) {
          this.#signal?.throwIfAborted();
          for (const copy of records.filter(({ timestamp }) => timestamp === sending.timestamp)) {
            const found = fingerprintOf(copy);
            const at = missing.findIndex(({ fingerprint }) => fingerprint === found);
            if (at >= 0) arrived.push(missing.splice(at, 1)[0]!.offset);
          }
          if (missing.length === 0) break;
        }
      }
    }
    return arrived;
  }

  /**
   * Looks for earlier letters of the records in `stretches`: the group's own, and those that another group
   * has sent to the topic that both read.
   */
  async load(stretches: readonly Unread[], others: readonly LetterOwner[]): Promise<void> {
    const places = new Set<string>();
    const origins = new Set<string>();
    for (const unread of stretches)
      for await (const [, letter] of this.#backlog.read(unread)) {
        this.#signal?.throwIfAborted();
        if (letter === null) continue;
        places.add(placeOf(letter));
        origins.add(letter.origin.topic);
      }
    if (places.size === 0) return;
    await this.#addPassed(this.#backlog, places, this.#stretches);
    const visible = new Set((await this.#access.admin.listTopics()).map(({ name }) => name));
    for (const other of others) {
      if (!other.topics.some((topic) => origins.has(topic)) || !visible.has(redriveTopicOf(other.groupId)))
        continue;
      using theirs = new Backlog(this.#access, other);
      if ((await bookmarksOf(theirs)).every(({ isDirect }) => isDirect))
        await this.#addPassed(theirs, places, []);
    }
  }

  async #addPassed(backlog: Backlog, places: ReadonlySet<string>, known: readonly Unread[]): Promise<void> {
    const stretches = [...known];
    for (const { topic } of await bookmarksOf(backlog))
      if (!stretches.some((one) => one.topic === topic))
        stretches.push(...(await backlog.unread(topic).catch(unlessUnreadable)));
    const passed = new Map<string, number>();
    const open = new Set<string>();
    const read = async (unread: Unread): Promise<void> => {
      const { isDirect, runs = [] } = unread.bookmark;
      for await (const [letter, isOpen] of backlog.passed(unread)) {
        this.#signal?.throwIfAborted();
        const content = places.has(placeOf(letter)) ? await this.contentOf(letter) : null;
        if (content === null) continue;
        const id = recordIdOf(letter, content);
        const { offset, timestamp } = letter.record;
        const sentMs = runs.findLast(([from]) => from <= offset)?.[1] ?? timestamp;
        if (isOpen) open.add(id);
        // A group that is reset gets a copy in the record's own topic again, but not one in a retry topic.
        else if (isDirect) passed.set(id, Number.POSITIVE_INFINITY);
        // A letter that an earlier one had settled was passed without being sent.
        else if (timestamp > (passed.get(id) ?? -1)) passed.set(id, sentMs);
      }
    };
    for (const unread of stretches) await read(unread).catch(unlessUnreadable);
    // A letter may have been left out in favour of one that was then refused.
    for (const [id, untilMs] of passed)
      if (!open.has(id)) this.#ids.set(id, Math.max(untilMs, this.#ids.get(id) ?? untilMs));
  }
}

async function bookmarksOf(backlog: Backlog): Promise<(Bookmark & { topic: string })[]> {
  const { own, shared } = await backlog.progress();
  return [...entriesOf(own), ...entriesOf(shared)]
    .map(([key, text]) => ({ ...JSON.parse(text), topic: parseBookmarkKey(key).topic }))
    .filter(({ topic }) => topic !== "");
}

function unlessUnreadable(error: unknown): never[] {
  if (hasBrokerCode(error, "TOPIC_AUTHORIZATION_FAILED") || hasClientCode(error, "UNKNOWN_TOPIC")) return [];
  throw error;
}
