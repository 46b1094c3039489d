// test: the labels of topics in the metrics of replication.
import { expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { MemoryMetrics } from "../../base/memory/metrics.ts";
import { realMetrics } from "../../base/real/metrics.ts";
import { replicationMetrics } from "./replica-context.ts";

it("a forgotten topic loses its series, and another one gets its label", async () => {
  for (const registry of [new MemoryMetrics(), realMetrics({ withProcess: false })]) {
    const metrics = replicationMetrics(registry);
    for (let topic = 0; topic < limits.topicLabelsMax; topic++) metrics.bytesProduced.add(`t${topic}`, 1);
    metrics.bytesProduced.add("late", 2);
    metrics.forgetTopic("t0");
    metrics.bytesProduced.add("late", 3);
    const series = (await registry.expose()).match(/"(t0|late|other)"} \d/g);
    expect(series).toEqual(['"other"} 2', '"late"} 3']);
  }
});
