// test: a checkpoint is read as it was written, or not used.
import { describe, expect, it } from "vitest";
import { createVirtualWorld } from "../../../base/virtual/world.ts";
import {
  formatCheckpoint,
  OffsetCheckpoints,
  parseCheckpoint,
  verifiedText,
  withChecksum,
} from "./offset-checkpoints.ts";

const sum = (bytes: Uint8Array): number =>
  bytes.reduce((all, byte, at) => (all * 31 + byte + at) % 2 ** 32, 7);

it("takes all that was cleaned for purged if the log directory does not say how far that is", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const env = world.addNode("n1").start();
  env.disk.makeDirectory("/data");
  const offsets = new OffsetCheckpoints(env, "/data");
  offsets.set("cleaner", "old-0", 70);
  offsets.set("cleaner", "new-0", 70);
  offsets.set("purged", "new-0", 0);
  await world.run(offsets.write(), { withinMs: 1_000 });
  const reopened = new OffsetCheckpoints(env, "/data");
  expect([reopened.get("purged", "old-0"), reopened.get("purged", "new-0")]).toEqual([70, 0]);
});

describe("a checkpoint", () => {
  const entries = new Map([
    ["flights-0", { offset: 12, topicId: "AAAAAAAAAAAAAAAAAAAAAQ" }],
    ["a-b-c-17", { offset: 9_007_199_254_740_991, topicId: null }],
  ]);

  it("comes back as it was", () => {
    const text = verifiedText(withChecksum(formatCheckpoint(entries), sum), sum);
    expect(text === null ? null : parseCheckpoint(text)).toEqual(entries);
  });

  it("reads Kafka's lines, which name no topic id", () => {
    expect(parseCheckpoint("0\n1\nflights 3 44\n")).toEqual(
      new Map([["flights-3", { offset: 44, topicId: null }]]),
    );
  });

  it("is not used with a changed bit, truncated, or without its checksum", () => {
    const bytes = withChecksum(formatCheckpoint(entries), sum);
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const rotten = Uint8Array.from(bytes);
      rotten[bit >> 3]! ^= 1 << (bit & 7);
      expect(verifiedText(rotten, sum)).toBe(null);
    }
    for (let length = 0; length < bytes.length; length++)
      expect(verifiedText(bytes.subarray(0, length), sum)).toBe(null);
    expect(verifiedText(Buffer.from("0\n1\nflights 3 44\n"), sum)).toBe(null);
    expect(parseCheckpoint("0\n2\nflights 3 44\n")).toBe(null);
    expect(parseCheckpoint("2\n1\nflights 3 44\n")).toBe(null);
  });
});
