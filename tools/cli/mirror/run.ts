// `ottla mirror run`: runs a mirror until it is stopped, and prints its progress.
import type { Command } from "commander";
import { collectForBuffers, limitDeadBuffers } from "../../../base/real/garbage-collection.ts";
import { onStopSignal } from "../../../base/real/stop-signals.ts";
import { Mirror } from "../../operations/mirror/mirror.ts";
import type { PartitionCopy } from "../../operations/mirror/partition-copy.ts";
import { byteCount, duration, withCluster } from "../options/options.ts";
import { bytesText, countText, spanText } from "../output/amounts.ts";
import { print } from "../output/print.ts";
import { jsonText, visible } from "../output/visible.ts";
import { UsageError } from "../usage-error.ts";
import { type SelectionFlags, selectionOf, withEnds, withSelection } from "./flags.ts";

interface RunFlags extends SelectionFlags {
  throttle?: number;
  refresh?: number;
}

const progressMs = 2_000;
/** A mirror that is at most this far behind counts as caught up. */
const caughtUpMs = 5_000;

export function addRunCommand(mirror: Command): void {
  withSelection(withCluster(mirror.command("run")))
    .description("copy topics, settings, group offsets, ACLs and schemas, and keep following them")
    .option(
      "--throttle <bytes>",
      "the most to read from the source per second, such as 20M",
      byteCount(1_000),
    )
    .option(
      "--refresh <duration>",
      "how often to look for new topics and group offsets (default: 5s)",
      duration,
    )
    .action(run);
}

async function run(flags: RunFlags): Promise<void> {
  const { throttle: bytesPerSecond, refresh: refreshMs = 5_000 } = flags;
  if (refreshMs < 100) throw new UsageError("--refresh should be at least 100ms");
  const selection = selectionOf(flags);
  collectForBuffers();
  limitDeadBuffers();
  const say = (level: string, message: string): void => {
    const time = new Date().toISOString();
    const prefix = level === "info" ? "" : `${level}: `;
    print(flags.json ? jsonText({ time, level, message }) : `${time} ${prefix}${visible(message)}`);
  };
  await withEnds(flags, async (ends) => {
    const { clock } = ends.env;
    const mirror = await Mirror.start(ends, { selection, bytesPerSecond, refreshMs, onMessage: say });
    const meter = new ProgressMeter(clock.monotonicMs());
    const timer = setInterval(() => {
      const line = meter.line([...mirror.copier.topics.values()].flat(), clock.monotonicMs());
      if (line !== null) say("info", line);
    }, progressMs);
    await new Promise<void>((resolve) => onStopSignal(resolve));
    clearInterval(timer);
    mirror.stop();
  });
}

export class ProgressMeter {
  /** The state at the last line. */
  #last: { atMs: number; bytes: number; lags: Map<PartitionCopy, number> };
  /** Null while the mirror is caught up. */
  #behindSinceMs: number | null;

  constructor(nowMs: number) {
    this.#last = { atMs: nowMs, bytes: 0, lags: new Map() };
    this.#behindSinceMs = nowMs;
  }

  /** Null if there is nothing new to say. A long copy gets a line every 30 s. */
  line(copies: readonly PartitionCopy[], nowMs: number): string | null {
    if (copies.length === 0) return null;
    const sum = (of: (copy: PartitionCopy) => number): number =>
      copies.reduce((all, one) => all + of(one), 0);
    const lagOf = ({ lag }: PartitionCopy): number => Math.max(0, lag);
    const last = this.#last;
    const sinceMs = this.#behindSinceMs;
    const isCaughtUp = copies.every((one) => nowMs - one.caughtUpMs <= caughtUpMs);
    if (!isCaughtUp && nowMs - last.atMs < Math.min(30_000, (nowMs - (sinceMs ?? nowMs)) / 5)) return null;
    const bytes = sum(({ copied }) => copied.bytes);
    this.#last = {
      atMs: nowMs,
      bytes,
      lags: new Map(copies.filter(({ lag }) => lag >= 0).map((one) => [one, one.lag])),
    };
    this.#behindSinceMs = isCaughtUp ? null : (sinceMs ?? nowMs);
    if (isCaughtUp)
      return sinceMs === null ? null : `caught up, after copying ${bytesText(bytes)}; following the source`;
    const average = bytes / sum(({ copied }) => copied.offsets) || 0;
    const sizeOf = ({ copied }: PartitionCopy): number => copied.bytes / copied.offsets || average;
    const left = sum((one) => lagOf(one) * sizeOf(one));
    // The source grows meanwhile, so the time left depends on how fast the lag shrinks.
    const gained = sum((one) =>
      last.lags.has(one) ? (last.lags.get(one)! - lagOf(one)) * sizeOf(one) : one.copied.bytes,
    );
    const spanMs = nowMs - last.atMs;
    const rate = Math.round((1_000 * Math.max(0, bytes - last.bytes)) / spanMs);
    const stuck = copies.find(({ trouble }) => trouble !== null && nowMs - trouble.sinceMs > caughtUpMs);
    if (stuck === undefined && sum(lagOf) === 0) return null;
    return [
      `${bytesText(bytes)} copied, ${bytesText(rate)}/s`,
      `${countText(sum(lagOf))} offsets to go`,
      gained > 0 ? `about ${spanText(Math.max(1_000, (left / gained) * spanMs))} left` : "not catching up",
      ...(stuck === undefined ? [] : [`${stuck.topic.name}-${stuck.partition}: ${stuck.trouble!.text}`]),
    ].join("; ");
  }
}
