// shell: lets a source read back the keys that it has written, and delete them by their exact bytes.
import { ConsumerClient } from "../../client/shells.ts";
import { connectionOf } from "../config/client-settings.ts";
import type { SourceRecord, WrittenKey, WrittenTopics } from "../connector.ts";
import { keyPrefixHeader, keySchemaHeader } from "../data/schema-header.ts";
import { orElse } from "../errors.ts";
import { topicExists } from "./output-topics.ts";
import type { RecordPath } from "./record-path.ts";
import { unawareGroups } from "./repeated-rows.ts";
import type { TopicDeps } from "./topic-keys.ts";

/** `drain` resolves when all the records that the source has yielded are written. */
export function writtenTopics(deps: TopicDeps, path: RecordPath, drain: () => Promise<void>): WrittenTopics {
  const { task, admin, schemas, stopping } = deps;
  const converter = task.steps.key;
  const offsets = async (topic: string, at: "earliest" | "latest"): Promise<number[]> =>
    (await admin.listOffsets({ topic, at }))
      .toSorted((a, b) => a.partition - b.partition)
      .map(({ offset }) => offset);
  return {
    hasRegistry: task.steps.value.registry !== undefined,
    topicOf: (record: SourceRecord) => orElse(() => path.fromSource(record)?.topic, null) ?? null,
    drain,
    unawareGroups: unawareGroups(deps, path),
    async describe(topic) {
      await drain();
      stopping.throwIfAborted();
      if (!(await topicExists(admin, topic))) return null;
      const [found] = await admin.describeConfigs([{ type: "topic", name: topic }]);
      return {
        ends: await offsets(topic, "latest"),
        starts: await offsets(topic, "earliest"),
        isOnlyCompacted: found?.configs.find(({ name }) => name === "cleanup.policy")?.value === "compact",
        otherWriters: await task.loadOtherWriters(topic),
      };
    },
    async *keys(topic, from, to) {
      const connection = connectionOf(task.settings.clients, "producer", task.connection);
      await using consumer = new ConsumerClient(task.env, { ...connection, isolation: "readCommitted" });
      for (const [partition, end] of to.entries()) {
        const range = { from: { offset: from[partition] ?? 0 }, to: { offset: end } };
        if (range.from.offset >= end) continue;
        const batches = consumer.range({ topic, partitions: [partition], ...range });
        for await (const { records } of batches.batches({ signal: stopping })) {
          const keys: WrittenKey[] = [];
          for (const record of records) {
            const { key: bytes, offset, value } = record;
            if (bytes === null) continue;
            for (let ready: Promise<void> | undefined; (ready = converter.readyToRead?.(bytes, record)); ) {
              await schemas.wait(ready);
            }
            const headers = record.headers.filter(({ key }) =>
              [keySchemaHeader, keyPrefixHeader].includes(key),
            );
            const header = headers.findLast(({ key }) => key === keySchemaHeader)?.value;
            const data = orElse(() => converter.read(bytes, header, record), { schema: null, value: bytes });
            keys.push({ partition, bytes, headers, data, offset, isTombstone: value === null });
          }
          yield keys;
        }
        stopping.throwIfAborted();
      }
    },
  };
}
