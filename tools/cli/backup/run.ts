// `ottla backup run`: writes one checkpoint, or one per interval until it is stopped.
import type { Command } from "commander";
import { Backoff } from "../../../base/backoff.ts";
import { messageOf } from "../../../base/message-of.ts";
import { collectForBuffers, limitDeadBuffers } from "../../../base/real/garbage-collection.ts";
import { onStopSignal } from "../../../base/real/stop-signals.ts";
import { StoreError } from "../../../base/store-error.ts";
import { sleep } from "../../../base/with-timeout.ts";
import type { Archive } from "../../operations/backup/archive.ts";
import { checkpointText, numberOf } from "../../operations/backup/checkpoint.ts";
import { deletedTopics } from "../../operations/backup/choose-checkpoint.ts";
import { type PruneResult, prune } from "../../operations/backup/prune.ts";
import { bytesOf } from "../../operations/backup/verify.ts";
import { BackupWriter } from "../../operations/backup/writer.ts";
import { connectEnd, someOf } from "../../operations/mirror/ends.ts";
import { everything, matcher, type Selection } from "../../operations/mirror/selection.ts";
import { patterns } from "../mirror/flags.ts";
import { connectionOf } from "../options/connection.ts";
import {
  byteCount,
  type ConnectionFlags,
  reachCluster,
  wholeNumber,
  withCluster,
} from "../options/options.ts";
import { bytesText, countText } from "../output/amounts.ts";
import { print } from "../output/print.ts";
import { jsonText, visible } from "../output/visible.ts";
import { UsageError } from "../usage-error.ts";
import { env, longDuration, withArchive, withUrl } from "./flags.ts";
import { BackupMetrics, type ListenAddress, listenAddress } from "./metrics.ts";

interface RunFlags extends ConnectionFlags, Partial<Selection> {
  every?: number;
  keep?: number;
  after?: number;
  recopy?: string[];
  throttle?: number;
  metrics?: ListenAddress;
}

const retryMs = 10_000;
const progressMs = 5_000;
/** Pruning lists every object, which costs a request per thousand. */
const pruneMs = 3_600_000;

export function addRunCommand(backup: Command): void {
  withCluster(withUrl(backup.command("run")))
    .description("write a checkpoint with whatever is new: records, settings, groups, schemas and ACLs")
    .option("--every <duration>", "keep running, with a checkpoint this often, such as 5m", longDuration)
    .option(
      "--keep <duration>",
      "prune older checkpoints, such as 7d (default: delete nothing)",
      longDuration,
    )
    .option("--topics <patterns>", "names or regular expressions of the topics (default: all)", patterns)
    .option("--exclude-topics <patterns>", "topics to leave out", patterns)
    .option("--groups <patterns>", "groups whose offsets are included (default: all)", patterns)
    .option("--exclude-groups <patterns>", "groups to leave out", patterns)
    .option("--no-acls", "leave ACLs out")
    .option("--throttle <bytes>", "the most to read per second, such as 20M", byteCount(1_000))
    .option("--metrics <host:port>", "serve /metrics there; :PORT for all interfaces", listenAddress)
    .option("--recopy <patterns>", "copy these topics from scratch once, after damage", patterns)
    .option(
      "--after <number>",
      "continue after this checkpoint, although it is of another cluster",
      wholeNumber(1),
    )
    .action(run);
}

export function prunedText({ checkpoints, objects, bytes, oldest }: PruneResult): string {
  const counts = `checkpoints: ${countText(checkpoints)}, objects: ${countText(objects)}`;
  return `${counts} (${bytesText(bytes)}); the oldest that stays is ${checkpointText(oldest)}`;
}

async function run(url: string, flags: RunFlags): Promise<void> {
  const { every: intervalMs } = flags;
  if (flags.metrics && intervalMs === undefined) throw new UsageError("--metrics needs --every");
  collectForBuffers();
  limitDeadBuffers();
  const stop = new AbortController();
  const release = onStopSignal(() => stop.abort(new Error("interrupted; the last checkpoint is whole")));
  const say = (level: string, message: string, facts: object = {}): void => {
    const time = new Date().toISOString();
    const prefix = level === "info" ? "" : `${level}: `;
    print(flags.json ? jsonText({ time, level, message, ...facts }) : `${time} ${prefix}${visible(message)}`);
  };
  const metrics = new BackupMetrics(intervalMs ?? 0);
  const listener = flags.metrics && (await metrics.listen(flags.metrics));
  const work = async (archive: Archive): Promise<void> => {
    const job = new BackupJob({ archive, flags, metrics, say, signal: stop.signal });
    await (intervalMs === undefined ? job.once() : job.repeat(intervalMs));
  };
  try {
    const onWarning = (text: string): void => say("warning", text);
    await withArchive(url, work, { signal: stop.signal, watch: (store) => metrics.watch(store), onWarning });
  } catch (error) {
    throw stop.signal.reason ?? error;
  } finally {
    release();
    await listener?.close();
  }
}

interface JobDeps {
  readonly archive: Archive;
  readonly flags: RunFlags;
  readonly metrics: BackupMetrics;
  readonly signal: AbortSignal;
  say(level: "info" | "warning" | "error", message: string, facts?: object): void;
}

class BackupJob {
  readonly #deps: JobDeps;
  readonly #writer: BackupWriter;
  /** The notes of the previous checkpoint, which are not printed again. */
  #notes: readonly string[] = [];
  #shownMs = 0;

  constructor(deps: JobDeps) {
    const { archive, flags, metrics, say } = deps;
    const { topics = [], excludeTopics = [], groups = [], excludeGroups = [], acls = true } = flags;
    this.#deps = deps;
    this.#writer = new BackupWriter(archive, {
      selection: { ...everything, topics, excludeTopics, groups, excludeGroups, acls },
      after: flags.after,
      recopies: flags.recopy && matcher(flags.recopy),
      bytesPerSecond: flags.throttle,
      onMessage: say,
      onProgress: ({ bytes, share }) => {
        if (performance.now() - this.#shownMs < progressMs) return;
        this.#shownMs = performance.now();
        say("info", `${bytesText(bytes)} read, ${Math.floor(100 * share)}% of the new offsets`);
      },
    });
    metrics.newest = () => this.#writer.newest;
  }

  async once(): Promise<void> {
    const isClean = await this.#round().catch(async (error) => {
      if (this.#mayBeFull(error)) await this.#prune().catch(() => {});
      throw error;
    });
    const isPruned = await this.#prune();
    if (!isClean || !isPruned) process.exitCode = 1;
  }

  /** Pruning is what lets a full store take checkpoints again. After other failures, the URL may be wrong. */
  #mayBeFull(error: unknown): boolean {
    return error instanceof StoreError && this.#writer.isOwnStore;
  }

  /** Failures are reported and retried. Pruning runs beside the rounds, so that it delays none. */
  async repeat(intervalMs: number): Promise<void> {
    const { flags, metrics, say, signal } = this.#deps;
    const attempt = async (step: "round" | "pruning", work: () => Promise<unknown>): Promise<boolean> => {
      const isDone = await work().catch((error) => {
        if (!signal.aborted)
          say("error", `${step === "round" ? "no checkpoint" : "not pruned"}: ${messageOf(error)}`);
        return false;
      });
      if (isDone) metrics.failing.delete(step);
      else metrics.failing.add(step);
      return Boolean(isDone);
    };
    if (flags.keep === undefined) say("info", "checkpoints are kept until `ottla backup prune` deletes them");
    let pruning: Promise<unknown> | null = null;
    let pruneAtMs = 0;
    // A round that fails late leaves its uploads behind, so it is not repeated at a high rate.
    const backoff = new Backoff({ baseMs: retryMs, maxMs: intervalMs }, env.random);
    while (!signal.aborted) {
      const startMs = performance.now();
      let mayPrune = true;
      const isDone = await attempt("round", async () => {
        await this.#round().catch((error) => {
          mayPrune = this.#mayBeFull(error);
          throw error;
        });
        backoff.reset();
        return true;
      });
      if (mayPrune && pruning === null && startMs >= pruneAtMs) {
        pruneAtMs = startMs + Math.min(pruneMs, (flags.keep ?? pruneMs) / 4);
        pruning = attempt("pruning", () => this.#prune()).finally(() => (pruning = null));
      }
      const waitMs = isDone ? startMs + intervalMs - performance.now() : backoff.nextMs();
      await sleep(env.clock, Math.max(0, waitMs), signal);
    }
    await pruning;
  }

  /** Returns whether it has written a checkpoint without problems. Each round finds the brokers anew. */
  async #round(): Promise<boolean> {
    const { flags, say, signal } = this.#deps;
    this.#shownMs = performance.now();
    await reachCluster(flags);
    signal.throwIfAborted();
    const source = connectEnd(env, { clientId: "ottla-backup", ...connectionOf(flags) });
    const close = (): void => source.cluster.close();
    signal.addEventListener("abort", close);
    const { checkpoint, parentId, isWritten, addedBytes } = await this.#writer.round(source).finally(() => {
      signal.removeEventListener("abort", close);
      close();
    });
    const { id, topics, groups, problems, notes } = checkpoint;
    const number = numberOf(id);
    if (!isWritten) {
      say("warning", `another run has written checkpoint ${number} first, so this one's upload is not used`);
      return false;
    }
    const bytes = bytesOf(topics);
    const size = `${bytesText(bytes)}, of which ${bytesText(Math.min(bytes, addedBytes))} new`;
    const facts = { checkpoint: number, bytes, addedBytes, problems };
    say("info", `checkpoint ${number}: ${size}; topics: ${topics.length}, groups: ${groups.length}`, facts);
    for (const text of problems) say("warning", `checkpoint ${number} has a problem: ${text}`);
    for (const text of notes) if (!this.#notes.includes(text)) say("info", text);
    this.#notes = notes;
    const gone = deletedTopics(checkpoint, parentId === null ? [] : [parentId]).map(({ name }) => name);
    if (gone.length > 0) say("warning", `checkpoint ${number - 1} is the last that has ${someOf(gone, 20)}`);
    const unused =
      flags.recopy?.filter((pattern) => !topics.some(({ name }) => matcher([pattern])(name))) ?? [];
    if (unused.length > 0) say("warning", `--recopy ${unused.join()} matches no topic`);
    return problems.length + unused.length === 0;
  }

  /** Returns false if damage has held it back. */
  async #prune(): Promise<boolean> {
    const { archive, flags, say } = this.#deps;
    if (flags.keep === undefined) return true;
    const result = await prune(archive, { keepMs: flags.keep, executes: true });
    if (result.checkpoints + result.objects > 0) say("info", `pruned ${prunedText(result)}`);
    for (const text of result.lostTopics) say("warning", `a deleted topic has expired: ${text}`);
    for (const text of result.problems) say("warning", text);
    return result.problems.length === 0;
  }
}
