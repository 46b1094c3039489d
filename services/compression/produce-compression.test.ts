// test: which batches get their topic's compression, and the order in which held requests proceed.
import { expect, it } from "vitest";
import type { CompressionName } from "../../base/ports/codecs.ts";
import type { Threads } from "../../base/ports/threads.ts";
import { realCodecs as codecs } from "../../base/real/codecs.ts";
import { realThreads } from "../../base/real/threads.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { batchHeaderBytes, compressionNames } from "../../proto/batch/header.ts";
import { compressionOf, readRecords } from "../../proto/batch/read.ts";
import { renewCrc, verifyCrc } from "../../proto/batch/walk.ts";
import type { RequestContext } from "../../proto/broker-api.ts";
import { requestOf } from "../../test/broker/broker-fixture.ts";
import { ProduceCompression } from "./produce-compression.ts";
import { plainBytesMax, type TopicCompression } from "./recompress.ts";

function batchOf(compression: CompressionName, size = 5_000): Buffer {
  const records = [{ key: null, value: Buffer.alloc(size, "words "), timestamp: 5 }];
  const producer = { producerId: 7, producerEpoch: 1, baseSequence: 3, isTransactional: true };
  return Buffer.from(buildBatch({ records, codecs, compression, ...producer }));
}

const connection = (apiVersion = 11) => ({ apiVersion, signal: {} }) as RequestContext;
const threadsThat = (call: () => Promise<never>): Threads => ({ start: () => ({ call, stop() {} }) });
const stuck = threadsThat(() => new Promise(() => {}));

function setUp(to: Partial<TopicCompression> = {}, threads?: Threads, heldBytesMax = 2 ** 26) {
  const world = createVirtualWorld({ seed: 1 });
  const packed: TopicCompression = { name: "zstd", level: undefined, maxBytes: 2 ** 20, ...to };
  const stage = new ProduceCompression({
    env: { ...world.addNode("n1").env, ...(threads && { threads }) },
    topicConfigs: { hasCompression: true, compression: (name) => (name === "packed" ? packed : null) },
    heldBytesMax,
  });
  const stored: Buffer[] = [];
  const send = (batches: Buffer[], context = connection(), name = "packed") => {
    const lent = batches.map((one) => Buffer.from(one));
    const partitionData = lent.map((records, index) => ({ index, records }));
    const done = stage.run(requestOf("Produce", { topicData: [{ name, partitionData }] }), context, () => {
      stored.push(...partitionData.map(({ records }) => Buffer.from(records)));
    });
    for (const one of lent) one.fill(0);
    return done;
  };
  return { world, stage, send, stored, storedCodecs: () => stored.map((one) => compressionOf(one, 0)) };
}

it.each(compressionNames)(
  "converts every codec to %s, and keeps the records and their producer",
  async (name) => {
    const { world, send, stored, storedCodecs } = setUp({ name });
    void send(compressionNames.map((from) => batchOf(from)));
    await world.runFor(100);
    expect(storedCodecs()).toEqual(compressionNames.map(() => name));
    for (const one of stored) {
      expect(verifyCrc(one, 0, codecs)).toBe(true);
      expect(one.subarray(0, batchHeaderBytes)).toEqual(batchOf(name).subarray(0, batchHeaderBytes));
      expect(Buffer.from(readRecords(one, 0, codecs)[0]!.value!).equals(Buffer.alloc(5_000, "words "))).toBe(
        true,
      );
    }
  },
);

it("works on a real thread, in several slices", async () => {
  const { stage, send, storedCodecs } = setUp({}, realThreads);
  await send(new Array(600).fill(batchOf("gzip")));
  stage.stop();
  expect(storedCodecs()).toEqual(new Array(600).fill("zstd"));
});

it.each([
  ["gzip", 0],
  ["zstd", -100_000],
] as const)("passes the level to %s", async (name, level) => {
  const { world, send, stored } = setUp({ name, level });
  void send([batchOf("none")]);
  await world.runFor(100);
  expect(stored[0]!.length).toBeGreaterThan(2 * batchOf(name).length);
});

const noise = batchOf("gzip").fill(9, batchHeaderBytes);
renewCrc(noise, 0, codecs);

it.each<[string, Buffer, Partial<TopicCompression>, number?]>([
  ["has a wrong checksum", batchOf("none").fill(1, 100, 101), {}],
  ["cannot be decompressed", noise, {}],
  ["is cut off", batchOf("none").subarray(0, 100), {}],
  ["is too large", batchOf("none"), { maxBytes: 1_000 }],
  ["would become too large", batchOf("gzip"), { name: "none", maxBytes: 1_000 }],
  ["holds too much", batchOf("lz4", plainBytesMax), {}],
  ["comes from a client without zstd", batchOf("none"), {}, 6],
  ["must not have zstd", batchOf("zstd"), { name: "gzip" }, 6],
])("leaves a batch alone that %s", async (_, sent, to, version) => {
  const { world, send, stored } = setUp(to);
  void send([sent], connection(version));
  await world.runFor(100);
  expect(stored[0]!.equals(sent)).toBe(true);
});

it("holds the later requests of the same connection, and no others", async () => {
  const { world, send, storedCodecs } = setUp();
  const one = connection();
  void send([batchOf("none")], one);
  void send([batchOf("lz4")], one, "plain");
  void send([batchOf("none")], one);
  void send([batchOf("gzip")], connection(), "plain");
  expect(storedCodecs()).toEqual(["gzip"]);
  await world.runFor(100);
  expect(storedCodecs()).toEqual(["gzip", "zstd", "lz4", "zstd"]);
  expect(send([batchOf("zstd")], one)).toBeUndefined();
});

it.each([
  ["fails", threadsThat(() => Promise.reject(new Error("no memory")))],
  ["is too slow", stuck],
])("stores batches as sent, and warns once, if the thread %s", async (_, threads) => {
  const { world, send, storedCodecs } = setUp({}, threads);
  for (const codec of ["none", "lz4"] as const) void send([batchOf(codec)]);
  await world.runFor(6_000);
  expect(storedCodecs()).toEqual(["none", "lz4"]);
  expect(world.logs.tail(10).match(/without applying compression.type/g)).toHaveLength(1);
});

it("releases the oldest requests beyond its memory, and the rest when it stops", () => {
  const { stage, send, stored } = setUp({}, stuck, 12_000);
  for (let count = 0; count < 5; count++) void send([batchOf("none")]);
  expect(stored).toHaveLength(3);
  stage.stop();
  expect(stored).toHaveLength(5);
});
