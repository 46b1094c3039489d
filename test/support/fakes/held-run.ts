// test: a run over one topic `t` whose handlers wait until the test ends them.
import type { EachRecordOptions, RecordContext } from "../../../client/run/run-options.ts";
import { type FakeRecord, FakeRunWorld } from "./fake-run.ts";

type RecordOptions = EachRecordOptions<FakeRecord>;

/** A handler whose calls wait until the test ends them, by the record's value. */
function heldHandler() {
  const calls = new Map<
    string,
    { record: FakeRecord; context: RecordContext; end: PromiseWithResolvers<void> }
  >();
  const begun: string[] = [];
  const eachRecord = (record: FakeRecord, context: RecordContext): Promise<void> => {
    const end = Promise.withResolvers<void>();
    begun.push(record.value);
    calls.set(record.value, { record, context, end });
    return end.promise;
  };
  return { calls, begun, eachRecord, end: (value: string) => calls.get(value)!.end.resolve() };
}

/**
 * `values` are the values of the records, or keys and values. They are written round-robin to the partitions.
 */
export function heldRun(values: readonly (string | [string | null, string])[], partitions = 1) {
  const fake = new FakeRunWorld(7, { t: partitions });
  values.forEach((item, at) => {
    const [key, value] = typeof item === "string" ? [null, item] : item;
    fake.append("t", { key, value, partition: at % partitions });
  });
  const consumer = fake.consumer(["t"]);
  const handler = heldHandler();
  const run = (options: Partial<RecordOptions> = {}) => {
    const runner = consumer.runner({ eachRecord: handler.eachRecord, ...options } as RecordOptions);
    const ended = runner.start(["t"]);
    ended.catch(() => {});
    return { runner, ended };
  };
  return {
    fake,
    consumer,
    handler,
    run,
    world: fake.world,
    processed: () => consumer.owned.get("t 0")!.processed,
  };
}
