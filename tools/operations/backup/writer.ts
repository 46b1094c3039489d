// shell: `ottla backup run`. Each round continues from the newest checkpoint in the store, whoever wrote it,
// so the process keeps no state, and may be killed or run twice.
//
// A round takes a cut of the cluster (cut.ts), uploads what is new up to there, and then writes the
// checkpoint. If compaction or deletion has overtaken the upload, it first takes another cut and adds the
// rest.
import { messageOf } from "../../../base/message-of.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { topicPartitionKey } from "../../../client/topic-partition.ts";
import { someOf } from "../mirror/ends.ts";
import type { Selection } from "../mirror/selection.ts";
import { tombstoneMsOf } from "../mirror/topic-settings.ts";
import { type Archive, Damage, placeOf } from "./archive.ts";
import {
  type Checkpoint,
  checkpointsPrefix,
  type Draft,
  draftsPrefix,
  logFolder,
  numberOf,
  numberText,
  type StoredTopic,
  settingsOf,
  timedIdOf,
} from "./checkpoint.ts";
import { assemble, type CutTopic, describeTopics, requireSameSource } from "./contents.ts";
import { type Cut, takeCut } from "./cut.ts";
import { type CopyDeps, LogCopy } from "./log-copy.ts";
import { readLogs } from "./read-logs.ts";
import type { StoredLog } from "./stored-log.ts";
import { Uploads } from "./uploads.ts";

export interface BackupOptions {
  readonly selection: Selection;
  /** The number of a checkpoint that may be of another cluster. */
  readonly after?: number | undefined;
  /** Topics to copy from scratch, once. */
  readonly recopies?: ((topic: string) => boolean) | undefined;
  readonly bytesPerSecond?: number | undefined;
  /** Smaller values let a simulation reach every case with few records. */
  readonly sizes?: Partial<typeof defaultSizes>;
  onMessage(level: "info" | "warning", text: string): void;
  /** Called after each fetch. `share` is the part of the offsets that has been read. */
  onProgress?(progress: { readonly bytes: number; readonly share: number }): void;
}

export interface RoundResult {
  readonly checkpoint: Checkpoint;
  /** The checkpoint that it follows. */
  readonly parentId: string | null;
  /** False if another run was faster. `checkpoint` was not written then. */
  readonly isWritten: boolean;
  readonly addedBytes: number;
}

const defaultSizes = { fetchBytes: 2 * 1024 * 1024, recopyBytesMin: 8 * 1024 * 1024, draftMs: 30_000 };
const passesMax = 4;
const patienceMs = 30_000;

export class BackupWriter {
  readonly #archive: Archive;
  readonly #options: BackupOptions;
  /** The newest checkpoint that this process has seen. */
  newest: Checkpoint | null = null;
  /** True once the last round has found that the store's checkpoints are of this cluster. */
  isOwnStore = false;
  /** The time of the checkpoint from which this process first continued. */
  #firstParentMs: number | undefined;
  /** True if no unfinished round can have left a draft. */
  #isSettled = false;

  constructor(archive: Archive, options: BackupOptions) {
    this.#archive = archive;
    this.#options = options;
  }

  /** Rejects if it could not write a checkpoint. Closing `source` ends it. */
  async round(source: AdminCalls): Promise<RoundResult> {
    const archive = this.#archive;
    this.isOwnStore = false;
    const { parentId, parent } = await this.#findParent();
    const number = parentId === null ? 1 : numberOf(parentId) + 1;
    const logs = new Map<string, StoredLog>();
    // What a damaged checkpoint had dropped may have been pruned, so its successor starts from scratch.
    for (const topic of parent !== null && parent.id === parentId ? parent.topics : [])
      for (const [at, log] of topic.partitions.entries()) logs.set(logFolder(topic, at), log);
    const recopyUpToMs = (this.#firstParentMs ??= parent?.takenMs ?? -1);
    const round = new Round(archive, source, this.#options, { number, parentId, parent, logs, recopyUpToMs });
    if (!this.#isSettled) await round.resumeDraft();
    this.#isSettled = false;
    const checkpoint = await round.run(() => (this.isOwnStore = true));
    // Two runs may still both pass this check. Only one of their checkpoints counts then (`Archive.lineage`).
    const isWritten = (await archive.ids(number)).length === 0;
    if (isWritten) {
      await archive.putJson(checkpointsPrefix + checkpoint.id, "checkpoint", checkpoint);
      this.newest = checkpoint;
      this.#isSettled = true;
    }
    return { checkpoint, parentId, isWritten, addedBytes: round.addedBytes };
  }

  /** `parent` is the newest one that can be read. */
  async #findParent(): Promise<{ parentId: string | null; parent: Checkpoint | null }> {
    const archive = this.#archive;
    const recent = this.newest === null ? [] : await archive.ids(numberOf(this.newest.id));
    const ids = recent.length > 0 ? recent : await archive.ids();
    const parentId = ids.at(-1) ?? null;
    if (parentId === null && this.newest !== null)
      this.#options.onMessage(
        "warning",
        `all checkpoints have vanished from ${archive.store.url}, so it starts again`,
      );
    for (const id of ids.reverse()) {
      const found = id === this.newest?.id ? this.newest : await archive.checkpoint(id);
      if (!(found instanceof Damage)) return { parentId, parent: (this.newest = found) };
      this.#options.onMessage("warning", `${found.message}, so everything is copied again`);
    }
    return { parentId, parent: (this.newest = null) };
  }
}

interface RoundStart {
  readonly number: number;
  readonly parentId: string | null;
  readonly parent: Checkpoint | null;
  /** By `logFolder`. */
  readonly logs: ReadonlyMap<string, StoredLog>;
  /** For the topics that are to be copied again; see `CopyGoal`. */
  readonly recopyUpToMs: number;
}

class Round {
  addedBytes = 0;
  readonly #archive: Archive;
  readonly #source: AdminCalls;
  readonly #options: BackupOptions;
  readonly #sizes: typeof defaultSizes;
  readonly #start: RoundStart;
  readonly #logs: Map<string, StoredLog>;
  readonly #uploads = new Uploads();
  /** The topics whose stored records the cluster has lost. */
  readonly #truncated = new Set<string>();
  #draftMs: number;
  /** When all bytes so far would have been fetched at the permitted rate. */
  #dueMs = 0;

  constructor(archive: Archive, source: AdminCalls, options: BackupOptions, start: RoundStart) {
    this.#archive = archive;
    this.#source = source;
    this.#options = options;
    this.#sizes = { ...defaultSizes, ...options.sizes };
    this.#start = start;
    this.#logs = new Map(start.logs);
    this.#draftMs = archive.env.clock.monotonicMs();
  }

  async resumeDraft(): Promise<void> {
    const { number, parentId } = this.#start;
    const id = (await this.#archive.ids(number, draftsPrefix)).findLast((one) => numberOf(one) === number);
    const draft = id === undefined ? null : await this.#archive.getJson<Draft>(draftsPrefix + id);
    if (draft === null || draft instanceof Damage || draft.parentId !== parentId) return;
    for (const [folder, log] of Object.entries(draft.logs)) this.#logs.set(folder, log);
    for (const topic of draft.truncated) this.#truncated.add(topic);
    this.#options.onMessage("info", `continuing the upload for checkpoint ${number}`);
  }

  async run(onAccepted: () => void): Promise<Checkpoint> {
    const archive = this.#archive;
    const { selection, after } = this.#options;
    const { number, parentId, parent } = this.#start;
    for (let pass = 1; ; pass++) {
      const cut = await takeCut(archive.env, this.#source, selection);
      if (parent !== null && numberOf(parent.id) !== after)
        requireSameSource(archive.store.url, parent, cut.source);
      onAccepted();
      const { topics, problems } = await describeTopics(archive.env, this.#source, cut, parent);
      const copied = await this.#copy(cut, topics, pass === 1 ? (parent?.topics ?? []) : []);
      if (copied.isDisturbed && pass < passesMax) continue;
      if (this.#truncated.size > 0)
        problems.push(
          `the cluster has lost records of ${someOf([...this.#truncated])} that checkpoint ${number - 1} ` +
            "has. To save them before it expires, restore the topic from there with --as",
        );
      const id = timedIdOf(number, cut.takenMs, archive.randomText());
      const found = {
        id,
        parentId,
        cut,
        topics,
        logs: this.#logs,
        problems: [...problems, ...copied.problems],
      };
      return await assemble(archive, this.#source, selection, parent, found);
    }
  }

  /** `isDisturbed` is true if another pass is likely to do better. */
  async #copy(
    cut: Cut,
    topics: readonly CutTopic[],
    earlier: readonly StoredTopic[],
  ): Promise<{ isDisturbed: boolean; problems: string[] }> {
    const copies = new Map<string, LogCopy>();
    const offline: string[] = [];
    const before = new Map(earlier.map((topic) => [topic.folder, topic]));
    let total = 0;
    for (const topic of topics) {
      const rules = {
        tombstoneMs: tombstoneMsOf(settingsOf(topic)),
        earlierTombstoneMs: tombstoneMsOf(settingsOf(before.get(topic.folder) ?? topic)),
        recopyUpToMs: this.#options.recopies?.(topic.name) ? this.#start.recopyUpToMs : -1,
      };
      for (let partition = 0; partition < topic.partitions; partition++) {
        const { folder, ...at } = placeOf(topic, partition);
        const range = cut.partitions.get(topicPartitionKey(at));
        if (range === undefined) {
          offline.push(`${at.topic}-${partition}`);
          continue;
        }
        const facts = { topicId: topic.topicId, takenMs: cut.takenMs };
        const goal = { ...at, ...range, ...facts, ...rules };
        copies.set(
          folder,
          new LogCopy(goal, this.#logs.get(folder), this.#depsOf(folder, { ...at, ...facts })),
        );
        total += range.end;
      }
    }
    const reached = (): number => copies.values().reduce((sum, { log }) => sum + log.end, 0);
    const first = reached();
    const { bytesPerSecond = Number.POSITIVE_INFINITY, onProgress } = this.#options;
    const errors = await readLogs(this.#archive.env, this.#source, [...copies.values()], {
      fetchBytes: Math.min(this.#sizes.fetchBytes, bytesPerSecond),
      patienceMs,
      afterFetch: async (bytes) => {
        onProgress?.({ bytes: this.addedBytes, share: Math.max(0, (reached() - first) / (total - first)) });
        await this.#uploads.room();
        await this.#saveDraft(copies);
        await this.#throttle(bytes / bytesPerSecond);
      },
    });
    await this.#uploads.done();
    this.#adopt(copies);
    // A new copy that could not be finished must not replace a longer one.
    for (const [folder, stored] of this.#start.logs)
      if (!copies.get(folder)?.isDone && stored.end > this.#logs.get(folder)!.end)
        this.#logs.set(folder, stored);
    const all = [...copies.values()];
    // Streams deletes the records of its repartition topics as soon as it has processed them.
    const missed = topicsOf(
      all.filter((one) => one.events.has("missed") && !one.topic.endsWith("-repartition")),
    );
    if (missed)
      this.#options.onMessage("warning", `records of ${missed} were deleted before any checkpoint had them`);
    return {
      isDisturbed: all.some((one) => one.isOvertaken) || (errors.size > 0 && (await this.#hasMoved(cut))),
      problems: problemsOf(all, errors, offline),
    };
  }

  #adopt(copies: ReadonlyMap<string, LogCopy>): void {
    for (const [folder, { log, events, topic }] of copies) {
      this.#logs.set(folder, log);
      if (events.has("truncated") && this.#start.logs.has(folder)) this.#truncated.add(topic);
    }
  }

  /** True if a partition has another leader than at the cut, or is gone. */
  async #hasMoved({ topics }: Cut): Promise<boolean> {
    const { cluster } = this.#source;
    await cluster.refreshedAtOnce();
    return topics.some(({ name, epochs }) => {
      const now = cluster.cache.topic(name)?.partitions;
      return cluster.cache.errorOf(name) || epochs.some((epoch, at) => epoch !== now?.[at]?.leaderEpoch);
    });
  }

  #depsOf(folder: string, facts: object): CopyDeps {
    const archive = this.#archive;
    const newId = (): string => `${numberText(this.#start.number)}-${archive.randomText()}`;
    return {
      codecs: archive.env.codecs,
      recopyBytesMin: this.#sizes.recopyBytesMin,
      wallMs: () => Math.floor(archive.env.clock.wallMs()),
      storeBatches: (batches, base, end) => {
        const id = newId();
        this.addedBytes += batches.length;
        const trailer = { kind: "batches", ...facts, base, end };
        this.#uploads.add(batches.length, () => archive.put(folder + id, batches, trailer));
        return id;
      },
      storePage: (spans) => {
        const id = newId();
        this.#uploads.add(0, () => archive.putJson(folder + id, "page", spans));
        return id;
      },
    };
  }

  async #saveDraft(copies: ReadonlyMap<string, LogCopy>): Promise<void> {
    const archive = this.#archive;
    const { clock } = archive.env;
    if (clock.monotonicMs() - this.#draftMs < this.#sizes.draftMs) return;
    this.#draftMs = clock.monotonicMs();
    const { number, parentId } = this.#start;
    this.#adopt(copies);
    const draft: Draft = { parentId, logs: Object.fromEntries(this.#logs), truncated: [...this.#truncated] };
    await this.#uploads.done();
    await archive.putJson(
      draftsPrefix + timedIdOf(number, clock.wallMs(), archive.randomText()),
      "draft",
      draft,
    );
  }

  async #throttle(seconds: number): Promise<void> {
    if (seconds === 0) return;
    const { clock } = this.#archive.env;
    this.#dueMs = Math.max(this.#dueMs, clock.monotonicMs() - 500) + 1_000 * seconds;
    await this.#source.cluster.sleeper.sleep(Math.max(0, this.#dueMs - clock.monotonicMs()));
  }
}

function topicsOf(copies: readonly LogCopy[]): string {
  return someOf([...new Set(copies.map(({ topic }) => topic))]);
}

function problemsOf(copies: readonly LogCopy[], errors: Map<LogCopy, Error>, offline: string[]): string[] {
  const problems = [...Map.groupBy(errors, ([, error]) => messageOf(error))].map(([text, failed]) => {
    const names = someOf(failed.map(([{ topic, partition }]) => `${topic}-${partition}`));
    return `it lacks newer records of ${names} (${text}). Fix that, or add the topic to --exclude-topics`;
  });
  if (offline.length > 0)
    problems.push(
      `it lacks newer records of ${someOf(offline)}, which had no leader. See \`ottla cluster status\``,
    );
  const overtaken = topicsOf(copies.filter(({ isOvertaken }) => isOvertaken));
  if (overtaken)
    problems.push(
      `it may lack records of ${overtaken}, which compaction or deletion kept removing during the upload. ` +
        "Raise min.compaction.lag.ms or retention.ms there",
    );
  const stale = topicsOf(copies.filter(({ log }) => log.isStale));
  if (stale)
    problems.push(
      `deleted keys may return in ${stale}, whose upload took longer than delete.retention.ms. Raise that, ` +
        "and run once with --recopy",
    );
  return problems;
}
