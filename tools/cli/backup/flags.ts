// What the subcommands of `ottla backup` share: the store's URL, and the choice of a checkpoint.
import { type Command, InvalidArgumentError, Option } from "commander";
import type { ObjectStore } from "../../../base/ports/object-store.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { openStore } from "../../../base/real/open-store.ts";
import { retryingStore } from "../../../base/retrying-store.ts";
import { Archive } from "../../operations/backup/archive.ts";
import { numberOf } from "../../operations/backup/checkpoint.ts";
import type { CheckpointChoice } from "../../operations/backup/choose-checkpoint.ts";
import type { VerifyProgress } from "../../operations/backup/verify.ts";
import { timeIn } from "../groups/reset-target.ts";
import { shareReporter } from "../mirror/output.ts";
import { duration, wholeNumber } from "../options/options.ts";
import { progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";

export interface ChoiceFlags {
  checkpoint?: number;
  before?: string;
}

interface ArchiveOptions {
  /** Ends all calls to the store. */
  readonly signal?: AbortSignal;
  /** Wraps the store, below its retries. */
  readonly watch?: (store: ObjectStore) => ObjectStore;
  readonly onWarning?: (text: string) => void;
}

/** How long the store may fail before a command gives up. */
const patienceMs = 120_000;
const warningMs = 10_000;

export const env = realClientEnv({ logLevel: "error" });

export function withUrl(command: Command): Command {
  return command.argument("<url>", "s3://BUCKET/PREFIX, or a folder");
}

export function withChoice(command: Command): Command {
  return command
    .option("--checkpoint <number>", "the checkpoint to use (default: the newest)", wholeNumber(1))
    .addOption(
      new Option(
        "--before <time>",
        "use the newest checkpoint before this time (ISO 8601 or Unix ms)",
      ).conflicts("checkpoint"),
    );
}

export function choiceOf({ checkpoint, before }: ChoiceFlags): CheckpointChoice {
  return { number: checkpoint, beforeMs: before === undefined ? undefined : timeIn("--before", before) };
}

/** Parses a duration of at least a second. */
export function longDuration(text: string): number {
  const ms = duration(text);
  if (ms < 1_000) throw new InvalidArgumentError("it should be at least 1s.");
  return ms;
}

export function warn(text: string): void {
  progress(`warning: ${visible(text)}`);
}

export function verifyReporter(): (progress: VerifyProgress) => void {
  const report = shareReporter();
  return ({ id, bytes, totalBytes }) =>
    report(`verifying checkpoint ${numberOf(id)}`, Math.min(1, bytes / totalBytes));
}

export async function withArchive<T>(
  url: string,
  work: (archive: Archive) => Promise<T>,
  { signal, watch = (store) => store, onWarning = warn }: ArchiveOptions = {},
): Promise<T> {
  const store = await openStore(url);
  const ended = new AbortController();
  let warnedMs = Number.NEGATIVE_INFINITY;
  const onRetry = (message: string): void => {
    if (performance.now() - warnedMs < warningMs) return;
    warnedMs = performance.now();
    onWarning(`${message} Retrying.`);
  };
  const options = {
    env,
    patienceMs,
    onRetry,
    signal: AbortSignal.any([ended.signal, ...(signal ? [signal] : [])]),
  };
  try {
    return await work(new Archive(env, retryingStore(watch(store), options)));
  } finally {
    ended.abort();
    store.close();
  }
}
