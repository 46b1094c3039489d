// test: runs the cases of cases.json on a cluster, and compares the last value of each key. A case uses
// several partitions if its result does not depend on the order of records with different keys.

import { describe, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import type { Admin } from "../../client/index.ts";
import { skip } from "../../client/run/failure-policy.ts";
import type { AnyTopic } from "../../client/topics/topic.ts";
import { readStreamsOptions } from "../../streams/runtime/run-options.ts";
import { RunningStreams } from "../../streams/runtime/running-streams.ts";
import { Cluster } from "../../testing/index.ts";
import { memoryDisks } from "../support/memory-state-disks.ts";
import { until } from "../support/until.ts";
import { type Case, type CaseRecord, cases, lastOfEachKey, outputTopics } from "./case-data.ts";
import { caseTopic, defineCase } from "./topologies.ts";

/** In these groups records of one key do not change the results of others. */
const independentGroups = [
  "stateless",
  "grouped stream",
  "table",
  "grouped table",
  "stream-table join",
  "table-table join",
  "foreign-key join",
];

function recordsOf({ inputs }: Case): CaseRecord[] {
  return inputs.flatMap((input) => ("topic" in input ? [input] : []));
}

function partitionsFor(one: Case): number {
  const keys = new Set(recordsOf(one).map(({ key }) => JSON.stringify(key)));
  return keys.size === 1 || independentGroups.includes(one.group) ? 3 : 1;
}

/**
 * On a cluster, a test cannot control the clock or the commits, use times before 1970, or know when a global
 * table has received an entry.
 */
function isPossible(one: Case): boolean {
  const needsClock =
    one.inputs.some((input) => !("topic" in input)) || one.together === true || one.commit !== undefined;
  return !needsClock && recordsOf(one).every(({ ts }) => ts >= 0) && one.group !== "global table join";
}

/** Resolves when everything is committed, in internal topics too. */
async function waitUntilDone(admin: Admin, group: string, topics: readonly string[]): Promise<void> {
  const isDone = async () => {
    const ends = (
      await Promise.all(topics.map((topic) => admin.listOffsets({ topic, at: "latest" })))
    ).flat();
    const committed = await admin.listGroupOffsets(group);
    return ends.every(({ topic, partition, offset }) => {
      const found = committed.find((each) => each.topic === topic && each.partition === partition);
      return offset === 0 || (found?.offset ?? -1) >= offset;
    });
  };
  await until(`${group} has committed all its input`, isDone, { intervalMs: 2 });
}

async function play(one: Case, guarantee: "atLeastOnce" | "exactlyOnce"): Promise<CaseRecord[]> {
  await using cluster = await Cluster.start({ brokers: 1 });
  const { bootstrap } = cluster;
  const admin = cluster.admin();
  const outputs = outputTopics(one);
  const names = new Set([...recordsOf(one).map(({ topic }) => topic), ...outputs]);
  const partitions = partitionsFor(one);
  await admin.createTopics([...names].map((name) => ({ name, partitions, replicationFactor: 1 })));
  const settings = readStreamsOptions("start", { bootstrap, guarantee, onError: skip() });
  const app = defineCase(one.name);
  await using running = new RunningStreams(realClientEnv(), memoryDisks(), app, settings);
  await running.started();
  const internal = (await admin.listTopics()).flatMap(({ name }) =>
    /^cases-.*-repartition$/.test(name) ? [name] : [],
  );
  const producer = cluster.producer();
  for (const { topic, key, value, ts } of recordsOf(one)) {
    await producer.send({ topic: caseTopic(topic) as AnyTopic, key, value, timestamp: ts });
    await waitUntilDone(admin, app.id, [topic, ...internal]);
  }
  await running.close();
  const consumer = cluster.consumer({ isolation: "readCommitted" });
  await consumer.assign(outputs.map((topic) => ({ topic })));
  const written: CaseRecord[] = [];
  for await (const { topic, key, value, timestamp } of consumer.readToEnd()) {
    const { key: keys, value: values } = caseTopic(topic);
    written.push({ topic, key: keys.decode(key), value: values.decode(value), ts: timestamp });
  }
  return written;
}

describe.concurrent("the cases of Kafka Streams on a cluster", () => {
  for (const one of cases.filter(isPossible)) {
    const guarantee = one.name.length % 2 === 0 ? "exactlyOnce" : "atLeastOnce";
    it(`${one.name}, ${guarantee}`, async () => {
      const written = await play(one, guarantee);
      expect(lastOfEachKey(written)).toEqual(lastOfEachKey(one.outputs));
    });
  }
});
