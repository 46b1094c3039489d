// test: the pages of subscribers, merged from disk and memory, against a set.
import fc from "fast-check";
import { expect, it } from "vitest";
import { textOf } from "../state/entry.ts";
import { type DiskEntry, EntryStore, type RangeDisk } from "../state/entry-store.ts";
import type { StoreChange } from "../state/store.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { UndoLog } from "../state/undo-log.ts";
import type { AsyncCall, TaskContext } from "../topology/operator.ts";
import { subscriberKeyCodec, subscriptionCodec } from "./foreign-key-codecs.ts";
import { type Notice, Subscribers } from "./subscribers.ts";

const spec: StoreSpec = {
  name: "subscribers",
  kind: "table",
  key: subscriberKeyCodec,
  value: subscriptionCodec,
  isResident: false,
  changelog: "own",
};
const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");

class Disk implements RangeDisk {
  readonly #entries = new Map<string, Uint8Array>();

  save(changes: readonly StoreChange[]): void {
    for (const { key, value } of changes) {
      if (value === null) this.#entries.delete(textOf(key));
      else this.#entries.set(textOf(key), value);
    }
  }

  async range(prefix: Uint8Array, first: Uint8Array, count: number): Promise<DiskEntry[]> {
    const base = textOf(prefix);
    const keys = [...this.#entries.keys()].filter(
      (key) => key.startsWith(base) && key >= base + textOf(first),
    );
    const page = keys.sort().slice(0, count);
    return page.map((key) => [bytesOf(key.slice(base.length)), this.#entries.get(key)!]);
  }
}

const change = fc.record({
  foreignKey: fc.constantFrom("a", "a", "a", "ab"),
  leftKey: fc.constantFrom("", "\0", "k", "k\0", "k1", "l", "m", "\xff"),
  isEnd: fc.constantFrom(false, false, true),
});

it("ends with the latest update for each subscriber, whenever the last commit reaches the disk", async () => {
  const commits = fc.array(fc.array(change, { maxLength: 12 }), { minLength: 1, maxLength: 4 });
  const property = fc.asyncProperty(commits, fc.nat(5), fc.boolean(), async (rounds, savedAt, hasDisk) => {
    const disk = new Disk();
    const store = new EntryStore(spec, new UndoLog(), hasDisk ? disk : null);
    const calls: AsyncCall[] = [];
    const task = { call: (call: AsyncCall) => void calls.push(call), onRollback: () => {} };
    const subscribers = new Subscribers(task as unknown as TaskContext, store, 2);
    const expected = new Map<string, number>();
    let unsaved: readonly StoreChange[] = [];
    for (const round of rounds) {
      disk.save(unsaved);
      unsaved = store.takeChanges();
      for (const { foreignKey, leftKey, isEnd } of round) {
        const key = { foreignKey: bytesOf(foreignKey), leftKey: bytesOf(leftKey) };
        subscribers.set(key, { leftKey: key.leftKey, leftPartition: 0, version: isEnd ? null : 1n }, 0);
        if (foreignKey !== "a") continue;
        if (isEnd) expected.delete(leftKey);
        else expected.set(leftKey, 2);
      }
    }
    const received = new Map<string, number>();
    for (const timestamp of [1, 2]) {
      const send: Notice["send"] = (page) => {
        for (const { leftKey } of page) {
          expect(received.get(textOf(leftKey)) ?? 0).toBeLessThan(timestamp);
          received.set(textOf(leftKey), timestamp);
        }
      };
      subscribers.notify({ foreignKey: bytesOf("a"), timestamp, send } as Partial<Notice> as Notice);
    }
    for (const [at, call] of calls.entries()) {
      if (at === savedAt) disk.save(unsaved);
      call.resume(await call.start());
    }
    expect(received).toEqual(expected);
  });
  await fc.assert(property, { numRuns: 300 });
});
