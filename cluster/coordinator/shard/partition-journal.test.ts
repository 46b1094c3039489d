// test: a partition as a journal: the contract of all journals, and what only this one does: loading a log,
// waiting for the high watermark, and ending for several reasons.
import { describe, expect, it } from "vitest";
import { realCodecs } from "../../../base/real/codecs.ts";
import { buildEndTransactionMarker } from "../../../proto/batch/control.ts";
import { batch, crcCoversFrom } from "../../../proto/batch/header.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { describeJournalContract } from "../../../test/contracts/journal-contract.ts";
import { bytesOf, settle, TurnClock } from "../../../test/support/coordinator/group-fixture.ts";
import { MemoryPartition } from "../../../test/support/coordinator/memory-partition.ts";
import type { Journal, JournalEntry, JournalEvents } from "../../machine/state-machine.ts";
import { packInTransaction, packRecord, unpackRecord, unpackTransaction } from "./coordinator-topic.ts";
import { LoadTurns } from "./load-turns.ts";
import { type LedLog, PartitionJournal } from "./partition-journal.ts";

// ---- The contract ----

/** The records of a partition need keys, and those of the contract have none. */
const keyed = (value: Uint8Array): Uint8Array => packRecord({ key: bytesOf("key"), value });
const unkeyed = (bytes: Uint8Array): Uint8Array => unpackRecord(bytes).value!;

/** A node gets its entries from its own journal while it leads, and else from the committed log. */
class Node {
  readonly #events: JournalEvents;
  journal: PartitionJournal | null = null;
  #nextOffset = 0;

  constructor(events: JournalEvents) {
    this.#events = events;
  }

  deliver(entries: readonly JournalEntry[]): void {
    const added = entries.filter(({ envelope }) => envelope.offset >= this.#nextOffset);
    const last = added.at(-1);
    if (last === undefined) return;
    this.#nextOffset = last.envelope.offset + 1;
    this.#events.onCommitted(added.map(({ envelope, value }) => ({ envelope, value: unkeyed(value) })));
  }

  lead(partition: MemoryPartition): Promise<void> {
    const log = partition.lead();
    const { promise, resolve } = Promise.withResolvers<void>();
    const clock = new TurnClock();
    const onLoaded = (): void => resolve();
    this.journal = new PartitionJournal({
      log,
      clock,
      loadTurns: new LoadTurns(clock),
      codecs: realCodecs,
      onLoaded,
      onEnded: () => {},
    });
    this.journal.start({
      onCommitted: (entries) => this.deliver(entries),
      onSnapshot: () => {},
      onLeading: (epoch) => this.#events.onLeading(epoch),
      onNotLeading: () => this.#events.onNotLeading(),
    });
    return promise;
  }

  asJournal(): Journal {
    return {
      append: (records, options) => {
        if (this.journal === null) throw new BrokerError("NOT_LEADER_OR_FOLLOWER", "it never led");
        return this.journal.append(records.map(keyed), options);
      },
    };
  }
}

async function until(condition: () => boolean): Promise<void> {
  for (let turn = 0; !condition(); turn++) {
    if (turn > 10_000) throw new Error("the condition was never true");
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
}

for (const survives of [true, false]) {
  const what = survives ? "uncommitted records survive" : "uncommitted records are lost";
  describeJournalContract(`a partition, ${what}`, {
    nodes: 3,
    start: async (events) => {
      const partition = new MemoryPartition();
      const nodes = events.map((each) => new Node(each));
      const follow = (): void => {
        const committed = committedOf(partition);
        for (const node of nodes) if (node.journal === null) node.deliver(committed);
      };
      return {
        journal: (index) => nodes[index]!.asJournal(),
        elect: async (index) => {
          if (!survives) partition.loseUncommitted();
          partition.commitsAtOnce = true;
          partition.commit();
          await nodes[index]!.lead(partition);
          for (const node of nodes) if (node !== nodes[index]) await endLeadership(node);
        },
        until: (condition) =>
          until(() => {
            follow();
            return condition();
          }),
        isolate: () => {
          partition.commitsAtOnce = false;
        },
        stop: async () => {
          for (const node of nodes) node.journal?.stop();
        },
      };
    },
  });
}

async function endLeadership(node: Node): Promise<void> {
  await settle();
  node.journal?.stop();
  node.journal = null;
}

function committedOf(partition: MemoryPartition): JournalEntry[] {
  const delivered: JournalEntry[] = [];
  const clock = new TurnClock();
  clock.endOfTurn = (run) => run();
  const ignore = (): void => {};
  new PartitionJournal({
    log: committedView(partition),
    clock,
    loadTurns: new LoadTurns(clock),
    codecs: realCodecs,
    onLoaded: ignore,
    onEnded: ignore,
  }).start({
    onCommitted: (entries) => void delivered.push(...entries),
    onSnapshot: ignore,
    onLeading: ignore,
    onNotLeading: ignore,
  });
  return delivered;
}

function committedView(partition: MemoryPartition): LedLog {
  const { leaderEpoch, logStartOffset, highWatermark } = partition;
  return {
    name: "view",
    leaderEpoch,
    logStartOffset,
    logEndOffset: highWatermark,
    highWatermark,
    isLeader: true,
    append: (): never => {
      throw new Error("only for reading");
    },
    read: (offset, maxBytes) => partition.read(offset, maxBytes),
    guardTransaction: () => null,
    useGuard: () => {},
    needsMarker: () => true,
    watch: () => () => {},
  };
}

// ---- What only this journal does ----

/** Loads a partition, and notes what the machine and the owner get. */
class Loading {
  readonly partition: MemoryPartition;
  readonly clock = new TurnClock();
  /** As the machine gets them. */
  readonly packed: Uint8Array[] = [];
  /** Those that are not in a transaction. */
  readonly entries: { offset: number; key: string; value: string | null }[] = [];
  readonly events: string[] = [];
  journal!: PartitionJournal;
  epoch = 0;

  constructor(partition = new MemoryPartition()) {
    this.partition = partition;
  }

  async begin(loadTurns = new LoadTurns(this.clock)): Promise<void> {
    const log = this.partition.lead();
    this.journal = new PartitionJournal({
      log,
      clock: this.clock,
      loadTurns,
      codecs: realCodecs,
      onLoaded: ({ records }) => void this.events.push(`loaded ${records}`),
      onEnded: (reason) => void this.events.push(`ended: ${reason}`),
    });
    this.journal.start({
      onCommitted: (entries) => {
        for (const { envelope, value: bytes } of entries) {
          this.packed.push(bytes);
          if (unpackTransaction(bytes) !== null) continue;
          const { key, value } = unpackRecord(bytes);
          const text = value === null ? null : Buffer.from(value).toString();
          this.entries.push({ offset: envelope.offset, key: Buffer.from(key).toString(), value: text });
        }
      },
      onSnapshot: () => {},
      onLeading: (epoch) => {
        this.epoch = epoch;
        this.events.push("leads");
      },
      onNotLeading: () => void this.events.push("leadership is over"),
    });
    await settle();
  }

  put(...keys: string[]): void {
    this.partition.put({
      records: keys.map((key) => ({ key: bytesOf(key), value: bytesOf("v"), timestamp: 1 })),
    });
  }

  append(...keys: string[]): Promise<void> {
    const records = keys.map((key) => packRecord({ key: bytesOf(key), value: null }));
    return this.journal.append(records, { epoch: this.epoch, timestamp: 2 }).committed;
  }

  get keys(): string {
    return this.entries.map(({ key, offset }) => `${key}@${offset}`).join(" ");
  }
}

describe("loading a partition", () => {
  it("an empty partition is loaded at once", async () => {
    const loading = new Loading();
    await loading.begin();
    expect(loading.events).toEqual(["leads", "loaded 0"]);
  });

  it("delivers committed records, and leads once all are committed", async () => {
    const loading = new Loading();
    loading.put("a");
    loading.partition.commitsAtOnce = false;
    loading.partition.append(buildOne("b"));
    loading.partition.append(buildOne("c"));
    await loading.begin();
    expect([loading.keys, loading.events]).toEqual(["a@0", []]);
    loading.partition.commit(2);
    await settle();
    expect([loading.keys, loading.events]).toEqual(["a@0 b@1", []]);
    loading.partition.commit();
    await settle();
    expect([loading.keys, loading.events]).toEqual(["a@0 b@1 c@2", ["leads", "loaded 3"]]);
  });

  it("skips the gaps that compaction leaves", async () => {
    const loading = new Loading();
    const timestamp = 1;
    loading.partition.skip(3);
    const value = bytesOf("v");
    loading.partition.put({
      records: [
        { key: bytesOf("a"), value, timestamp, offsetDelta: 1 },
        { key: bytesOf("b"), value: null, timestamp, offsetDelta: 4 },
      ],
    });
    loading.partition.skip(5);
    loading.put("c");
    loading.partition.skip(2);
    await loading.begin();
    expect(loading.keys).toBe("a@4 b@7 c@13");
    expect(loading.entries[1]!.value).toBeNull();
    expect(loading.events).toEqual(["leads", "loaded 3"]);
    await loading.append("d");
    expect(loading.keys).toBe("a@4 b@7 c@13 d@16");
  });

  it("begins at the log start offset", async () => {
    const loading = new Loading();
    loading.put("a", "b");
    loading.put("c");
    loading.partition.logStartOffset = 2;
    await loading.begin();
    expect(loading.keys).toBe("c@2");
  });

  it("skips records without a key", async () => {
    const loading = new Loading();
    loading.put("a");
    loading.partition.put({ records: [{ key: null, value: bytesOf("v"), timestamp: 1 }] });
    loading.put("b");
    await loading.begin();
    expect(loading.keys).toBe("a@0 b@2");
  });

  it("delivers the records and the markers of transactions with their producer", async () => {
    const loading = new Loading();
    const producer = { producerId: 2 ** 40, producerEpoch: 3 };
    const record = { key: bytesOf("a"), value: bytesOf("v"), timestamp: 1 };
    loading.partition.put({
      records: [record, { ...record, value: null }],
      ...producer,
      isTransactional: true,
    });
    for (const isCommit of [true, false]) {
      const marker = { ...producer, isCommit, coordinatorEpoch: 5 };
      loading.partition.append(buildEndTransactionMarker({ ...marker, codecs: realCodecs, timestamp: 1 }));
    }
    loading.put("b");
    await loading.begin();
    const unpacked = loading.packed.map(unpackTransaction);
    expect(unpacked.map((each) => each?.part)).toEqual([
      { ...producer, marker: null },
      { ...producer, marker: null },
      { ...producer, marker: { isCommit: true, coordinatorEpoch: 5 } },
      { ...producer, marker: { isCommit: false, coordinatorEpoch: 5 } },
      undefined,
    ]);
    expect(unpackRecord(unpacked[1]!.record)).toEqual({ key: Buffer.from("a"), value: null });
    expect(loading.keys).toBe("b@4");
  });

  it("writes the records and the marker of a transaction as it reads them", async () => {
    const loading = new Loading();
    await loading.begin();
    const producer = { producerId: 7, producerEpoch: 1 };
    const record = packRecord({ key: bytesOf("a"), value: bytesOf("v") });
    const written = [
      packInTransaction({ ...producer, marker: null }, record),
      packInTransaction({ ...producer, marker: { isCommit: true, coordinatorEpoch: 5 } }),
    ];
    for (const bytes of written)
      await loading.journal.append([bytes], { epoch: loading.epoch, timestamp: 2 }).committed;
    const again = new Loading(loading.partition);
    await again.begin();
    expect(again.packed).toEqual(written);
    expect(loading.packed).toEqual(written);
  });

  it("reads compressed batches", async () => {
    const loading = new Loading();
    const records = [{ key: bytesOf("a"), value: bytesOf("v".repeat(500)), timestamp: 1 }];
    loading.partition.put({ records, compression: "zstd" });
    await loading.begin();
    expect(loading.keys).toBe("a@0");
  });

  it("many partitions together read no more in a turn than one", async () => {
    const clock = new TurnClock();
    const turns: (() => void)[] = [];
    clock.endOfTurn = (run) => void turns.push(run);
    const loadTurns = new LoadTurns(clock);
    const all = Array.from({ length: 5 }, () => new Loading());
    const records = [{ key: bytesOf("key"), value: bytesOf("v".repeat(200_000)), timestamp: 1 }];
    for (const { partition } of all.slice(0, 3)) partition.put({ records });
    await Promise.all(all.map((loading) => loading.begin(loadTurns)));
    const loaded: number[] = [];
    while (turns.length > 0) {
      for (const run of turns.splice(0)) run();
      loaded.push(all.filter(({ events }) => events.includes("leads")).length);
    }
    expect(loaded).toEqual([1, 2, 3, 5]);
  });

  it("reads a long log in many turns, each record once", async () => {
    const loading = new Loading();
    const value = bytesOf("v".repeat(300_000));
    for (let at = 0; at < 20; at++)
      loading.partition.put({ records: [{ key: bytesOf(`${at}`), value, timestamp: 1 }] });
    await loading.begin();
    await until(() => loading.events.length > 0);
    expect(loading.entries.map(({ key }) => key)).toEqual(Array.from({ length: 20 }, (_, at) => `${at}`));
    expect(loading.partition.reads).toBeGreaterThan(5);
  });
});

const buildOne = (key: string): Uint8Array => {
  const partition = new MemoryPartition();
  partition.put({ records: [{ key: bytesOf(key), value: bytesOf("v"), timestamp: 1 }] });
  return partition.read(0, 1);
};

describe("the end of a leadership", () => {
  it("while loading: the machine never leads", async () => {
    const loading = new Loading();
    loading.partition.commitsAtOnce = false;
    loading.partition.append(buildOne("a"));
    await loading.begin();
    loading.partition.resign();
    loading.partition.commit();
    await settle();
    expect([loading.keys, loading.events]).toEqual(["", ["ended: another broker leads the partition"]]);
    expect(loading.partition.watchers).toBe(0);
  });

  it("while appends wait for their commit: they are rejected, and not delivered", async () => {
    const loading = new Loading();
    await loading.begin();
    loading.partition.commitsAtOnce = false;
    const committed = loading.append("a");
    loading.partition.resign();
    await expect(committed).rejects.toMatchObject({ errorName: "NOT_LEADER_OR_FOLLOWER" });
    loading.partition.commit();
    await settle();
    expect(loading.keys).toBe("");
    expect(loading.events.slice(2)).toEqual([
      "leadership is over",
      "ended: another broker leads the partition",
    ]);
    expect(() => loading.append("b")).toThrow("is led by another broker");
  });

  it("by a stop: without calling onEnded", async () => {
    const loading = new Loading();
    await loading.begin();
    loading.partition.commitsAtOnce = false;
    const committed = loading.append("a");
    loading.journal.stop();
    loading.journal.stop();
    await expect(committed).rejects.toMatchObject({ errorName: "NOT_LEADER_OR_FOLLOWER" });
    expect(loading.events.slice(2)).toEqual(["leadership is over"]);
    expect(loading.partition.watchers).toBe(0);
  });

  it("by a log that cannot be read", async () => {
    const loading = new Loading();
    loading.put("a");
    loading.partition.readError = "KAFKA_STORAGE_ERROR";
    await loading.begin();
    expect(loading.events).toEqual(["ended: its log cannot be read: the test wants this error"]);
  });

  it("by damaged batches", async () => {
    const damages = [
      (bytes: Uint8Array) => void (bytes[65]! ^= 0xff),
      (bytes: Uint8Array) => void (bytes[16] = 1),
      (bytes: Uint8Array) => {
        // A count of two records for one, with a correct checksum.
        bytes[60] = 2;
        batch.setCrc(bytes, 0, realCodecs.crc32c(bytes.subarray(crcCoversFrom)));
      },
    ];
    for (const damage of damages) {
      const loading = new Loading();
      const bytes = buildOne("a");
      damage(bytes);
      loading.partition.append(bytes);
      await loading.begin();
      expect(loading.events).toHaveLength(1);
      expect(loading.events[0]).toMatch(/^ended: its log cannot be read: /);
    }
  });
});

describe("appending", () => {
  it("a record is delivered once the high watermark has passed it", async () => {
    const loading = new Loading();
    await loading.begin();
    loading.partition.commitsAtOnce = false;
    const first = loading.append("a", "b");
    void loading.append("c");
    await settle();
    expect(loading.keys).toBe("");
    loading.partition.commit(2);
    await first;
    expect(loading.keys).toBe("a@0 b@1");
    loading.partition.commit();
    await settle();
    expect(loading.keys).toBe("a@0 b@1 c@2");
  });

  it("a refused record is not delivered", async () => {
    const loading = new Loading();
    await loading.begin();
    loading.partition.appendError = "NOT_ENOUGH_REPLICAS";
    expect(() => loading.append("a")).toThrow(BrokerError);
    loading.partition.appendError = null;
    await loading.append("b");
    expect(loading.keys).toBe("b@0");
  });

  it("another epoch is refused", async () => {
    const loading = new Loading();
    await loading.begin();
    loading.epoch++;
    expect(() => loading.append("a")).toThrow(BrokerError);
    expect(loading.partition.logEndOffset).toBe(0);
  });
});
