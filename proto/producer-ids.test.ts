// test: the properties of the space of producer ids.
import fc from "fast-check";
import { expect, it } from "vitest";
import { uuidFromBytes } from "../base/uuid.ts";
import {
  copiedId,
  isIssuedBetween,
  isSurelyCopied,
  isUnique,
  looksCopied,
  originalId,
  positionAfterRecovery,
  positionAfterStart,
  producerIdAt,
} from "./producer-ids.ts";

const clusterIds = fc.uint8Array({ minLength: 16, maxLength: 16 }).map(uuidFromBytes);
const positions = fc.nat(2 ** 50);

it("issues no id that Kafka counts to, or that a copy has", () => {
  fc.assert(
    fc.property(clusterIds, positions, fc.nat(1_000), (cluster, position, generation) => {
      const id = producerIdAt(cluster, position);
      expect([id > 60e9, isUnique(id), looksCopied(id)]).toEqual([true, true, false]);
      for (const copy of [copiedId(id), copiedId(copiedId(id))])
        expect([isSurelyCopied(copy, generation), originalId(copy)]).toEqual([true, id]);
    }),
  );
});

it("recognizes exactly the ids of a range of positions, also where the ring closes", () => {
  fc.assert(
    fc.property(clusterIds, positions, fc.nat(1e12), fc.nat(1e12), (cluster, start, length, offset) => {
      const id = producerIdAt(cluster, start + offset);
      expect(isIssuedBetween(cluster, id, start, start + length)).toBe(offset < length);
    }),
  );
});

it("continues after a recovery beyond what sixty lost controllers have issued", () => {
  fc.assert(
    fc.property(clusterIds, positions, fc.integer({ min: 1, max: 14 }), (cluster, known, generations) => {
      let lost = known;
      for (let left = 60; left > 0; left--) lost = positionAfterStart(lost, 0.999) + 1e6;
      const next = positionAfterRecovery(known, generations);
      expect([next > lost, isIssuedBetween(cluster, producerIdAt(cluster, next), known, lost)]).toEqual([
        true,
        false,
      ]);
    }),
  );
});

it("takes no id that release 0.5 issued after a recovery for a copy", () => {
  const id = 2 * 2 ** 40 + 7;
  expect([0, 1, 2, 3].map((generation) => isSurelyCopied(id, generation))).toEqual([
    true,
    true,
    false,
    false,
  ]);
});
