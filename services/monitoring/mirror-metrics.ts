// core: the metrics of mirrors. They come from the metadata, so they outlive the mirror process. Every broker
// has the same values, so only the unfenced one with the lowest id exports them.
import type { Metrics } from "../../base/ports/metrics.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { isCopy, mirrorProblem, processReports, type TopicMirror } from "../../proto/mirror.ts";

interface MirrorMetricsDeps {
  readonly nodeId: number;
  readonly metrics: Metrics;
  image(): MetadataImage;
  wallMs(): number;
}

export function observeMirrors({ nodeId, metrics, image, wallMs }: MirrorMetricsDeps): void {
  const isExporter = (): boolean =>
    nodeId === Math.min(...[...image().brokers].flatMap(([id, { fenced }]) => (fenced ? [] : id)));
  const secondsSince = (ms: number): number => Math.max(0, wallMs() - ms) / 1_000;
  const perTopic = (name: string, help: string, read: (mirror: TopicMirror) => number | null): void =>
    metrics.observed(name, help, ["topic"], function* () {
      if (!isExporter()) return;
      for (const [topicId, mirror] of image().mirrors) {
        const value = isCopy(mirror) ? read(mirror) : null;
        if (value !== null) yield { labels: { topic: image().topics.get(topicId)!.name }, value };
      }
    });
  perTopic("ottla_mirror_lag_records", "Offsets left to copy at the last report", ({ lag }) =>
    lag < 0 ? null : lag,
  );
  perTopic(
    "ottla_mirror_lag_seconds",
    "Time since the copy was last caught up; absent during the first copy",
    ({ caughtUpMs }) => (caughtUpMs === 0 ? null : secondsSince(caughtUpMs)),
  );
  perTopic("ottla_mirror_report_age_seconds", "Time since the mirror process last reported", (mirror) =>
    secondsSince(mirror.reportedMs),
  );
  const help = "Mirrored topics that are failing or have no process, plus other problems of mirror processes";
  metrics.observed("ottla_mirror_problems", help, [], () => {
    const { mirrors, mirrorNotes } = image();
    if (mirrors.size + mirrorNotes.size === 0 || !isExporter()) return [];
    const failing = [...mirrors.values()].filter((one) => mirrorProblem(one, wallMs()) !== null);
    const others = processReports(mirrorNotes, wallMs()).flatMap(({ problems }) => problems);
    return [{ labels: {}, value: failing.length + others.length }];
  });
}
