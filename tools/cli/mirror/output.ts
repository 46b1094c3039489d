// Output that several subcommands of `ottla mirror` share.

import { isCopy } from "../../../proto/mirror.ts";
import type { Mirrors } from "../../operations/mirror/mirror-calls.ts";
import { spanText } from "../output/amounts.ts";
import { progress, table } from "../output/print.ts";
import { visible } from "../output/visible.ts";

/** Empty if there are no items. */
export function listText(title: string, items: readonly string[]): string {
  return items.length === 0 ? "" : [`${title}:`, ...items.map((item) => `  ${visible(item)}`)].join("\n");
}

export function mirrorTable({ topics, nowMs }: Pick<Mirrors, "topics" | "nowMs">): string {
  const ago = (ms: number): string => (ms === 0 ? "not yet" : `${spanText(Math.max(0, nowMs - ms))} ago`);
  const rows = topics.map(({ name, partitions, mirror }) => [
    name,
    partitions,
    mirror.state,
    ...(isCopy(mirror)
      ? [mirror.lag < 0 ? null : mirror.lag, ago(mirror.caughtUpMs), ago(mirror.reportedMs)]
      : [null, null, null]),
    mirror.sourceClusterId,
  ]);
  return table(["TOPIC", "PARTITIONS", "STATE", "LAG", "CAUGHT UP", "LAST REPORT", "OTHER CLUSTER"], rows);
}

/** Returns a function that shows how far long work has got, every few seconds. */
export function shareReporter(): (what: string, share: number) => void {
  let shownMs = Date.now();
  return (what, share) => {
    if (Date.now() - shownMs < 3_000) return;
    shownMs = Date.now();
    progress(`${what}: ${Math.floor(100 * share)}%`);
  };
}
