// test: the translation of stored topic ids.
import { expect, it } from "vitest";
import { zeroUuid } from "../../base/uuid.ts";
import { decodeManifest } from "../plan/manifest.ts";
import { TopicCopies } from "./topic-copies.ts";

function copiesOf(topicId: string, origins: string[]): TopicCopies {
  const manifest = decodeManifest(new Map([["log", JSON.stringify({ topicId })]]));
  return new TopicCopies(manifest, [{ name: "log", topicId: "new", origins, ends: new Map([[0, 5]]) }]);
}

it("moves the stream times that a store has handed over to their new key", () => {
  const copies = copiesOf("old", ["old"]);
  expect(copies.positionRecordsOf("times:old 0", '{"t":7,"c":{"old":4}}')).toEqual([
    ["times:new 0", '{"t":7,"c":{"new":4}}'],
    ["times:old 0", null],
  ]);
  expect(copies.positionRecordsOf("times:new 0", '{"t":7,"c":{"new":4}}')).toEqual([]);
  expect(copies.positionRecordsOf("emitted:in 0", "3")).toEqual([]);
});

it("finds a changelog of brokers without ids, and lowers its end to that of a copy without markers", () => {
  expect(copiesOf(zeroUuid, []).metadataOf({ partition: 0, metadata: '{"c":{"log":9}}' })).toBe(
    '{"c":{"new":5}}',
  );
});

it("does not revive a position whose state was deleted", () => {
  const position = JSON.stringify({ offset: 1, state: ["deleted"], metadata: "" });
  expect(copiesOf("old", ["old"]).positionRecordsOf("in 0", position)).toEqual([]);
});
