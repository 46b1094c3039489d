// test: a replica takes writes only from the holder of its lease, and commits of any size.
import { expect, it } from "vitest";
import { string } from "../../../client/topics/codecs.ts";
import { memoryDisks } from "../../../test/support/memory-state-disks.ts";
import type { StoreSpec } from "../../state/store-spec.ts";
import type { AnyCodec } from "../../topology/operator.ts";
import { StoreReplica } from "./task-state.ts";

const codec = string() as AnyCodec;
const record = (value: string) => ({ key: Buffer.from("key"), value: Buffer.from(value), timestamp: 1 });

async function openReplica(kind: StoreSpec["kind"]): Promise<StoreReplica> {
  const spec = {
    name: "store",
    kind,
    key: codec,
    value: codec,
    isResident: false,
    changelog: "own",
  } as const;
  return new StoreReplica(
    { disk: await memoryDisks().open("folder"), wallMs: () => 0 },
    spec,
    0,
    "changelog",
  );
}

it("ignores a late restore, reset or commit of the previous holder", async () => {
  const replica = await openReplica("table");
  const previous = replica.claim();
  const commit = { lease: previous, replica, changes: [record("late")], expiredBefore: null, nextOffset: 9 };
  await replica.restore(replica.claim(), [record("current")], 5, 0);
  await replica.restore(previous, [record("late")], 2, 0);
  await replica.reset(previous, "id");
  expect(replica.changesFor(commit)).toEqual([]);
  expect([replica.offset, replica.reflects(record("current"))]).toEqual([5, true]);
});

it("commits more windows than fit on the call stack", async () => {
  const replica = await openReplica("windows");
  const changes = new Array(150_000).fill({ ...record("1"), key: Buffer.alloc(13) });
  const commit = { lease: replica.claim(), replica, changes, expiredBefore: null, nextOffset: -1 };
  expect(replica.changesFor(commit)).toHaveLength(150_001);
});
