// test: runs a pipeline in the test driver, with skewed topics, commits and crashes, and compares it with the
// batch.
import { SeededRandom } from "../../../../base/virtual/seeded-random.ts";
import { StreamsDefinition } from "../../../../streams/dsl/definition.ts";
import { StreamsError } from "../../../../streams/errors.ts";
import { StreamsDriver } from "../../../../streams/testing/driver.ts";
import { differences } from "./batch.ts";
import { definePipeline, topicOf } from "./define.ts";
import { type Item, isSink, type Pipeline, recordsOf } from "./pipeline.ts";

type Records = ReturnType<typeof recordsOf>;

/**
 * - "backlog": all records are there from the start.
 * - "live": they arrive in the order of their timestamps.
 * - "skewed": each topic has its own pace, and the application waits for empty ones.
 */
const paces = ["backlog", "live", "skewed"] as const;
const idleWaitMs = 1_000;
const roundsMax = 200;

/** Returns the differences from the batch. */
export async function checkPipeline(pipeline: Pipeline, seed: number): Promise<string[]> {
  const random = new SeededRandom(seed).fork("driver");
  const pace = random.pick(paces);
  const commits = random.pick(["each", "manual", "manual"] as const);
  const app = new StreamsDefinition("app");
  const problems: string[] = [];
  try {
    definePipeline(pipeline, app);
    const { closeIdleAfterMs } = pipeline;
    const driver = new StreamsDriver(app, {
      commits,
      closeIdleAfterMs,
      idleWaitMs: pace === "skewed" ? idleWaitMs : 0,
    });
    for (const arrivals of arrivalsOf(recordsOf(pipeline), pace, random)) {
      for (const { topic, ...record } of arrivals) driver.add(topicOf(topic), record);
      if (random.chance(0.5)) driver.run();
      if (random.chance(0.3)) await driver.settle();
      if (random.chance(0.2)) driver.commit();
      if (random.chance(0.05)) driver.restart();
    }
    const outputs = new Map(pipeline.nodes.filter(isSink).map(({ id }): [string, Item[]] => [id, []]));
    // Each round passes results on to the next operator, or ends the wait for an empty topic.
    for (let round = 1; round <= roundsMax; round++) {
      await driver.settle();
      driver.commit();
      await driver.settle();
      driver.advance(idleWaitMs);
      if (round % (2 * pipeline.nodes.length) > 0) continue;
      driver.commit();
      for (const [id, items] of outputs)
        items.push(...driver.read(topicOf(`out-${id}`)).map((one) => ({ ...one, ids: one.value })));
      if (differences(pipeline, outputs, false).length === 0) break;
    }
    for (const { step, reason, count } of driver.dropped())
      if (reason !== "no match") problems.push(`${step} dropped ${count}: ${reason}`);
    problems.push(...differences(pipeline, outputs, false));
  } catch (error) {
    problems.push(`it throws ${error instanceof StreamsError ? error.message : (error as Error).stack}`);
  }
  return problems.length === 0 ? [] : [`pace ${pace}, commits ${commits}`, ...problems];
}

function arrivalsOf(records: Records, pace: (typeof paces)[number], random: SeededRandom): Records[] {
  if (pace === "backlog") return [records];
  if (pace === "live") return [...Map.groupBy(records, ({ timestamp }) => timestamp).values()];
  const timed = [...Map.groupBy(records, ({ topic }) => topic).values()].flatMap((ofTopic) => {
    const slowness = random.pick([1, 2, 50]);
    return ofTopic.map((record, index) => ({ record, turn: (index + 1) * slowness }));
  });
  return timed.sort((one, other) => one.turn - other.turn).map(({ record }) => [record]);
}
