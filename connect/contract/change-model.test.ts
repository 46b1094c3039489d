// test: the model notices each way in which a connector can be wrong.
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { ChangeModel } from "./change-model.ts";

const model = new ChangeModel(new SeededRandom(1), "deletes");
const changes = Array.from({ length: 200 }, () => model.next());
const latest = [...new Map(changes.map((change) => [change.id, change])).values()];
const table = latest.filter(({ text }) => text !== null);
const clean = { missing: [], changed: [], repeated: [] };

describe("ChangeModel", () => {
  it("accepts what a correct connector delivers", () => {
    expect(table.length).toBeLessThan(latest.length);
    expect(model.compare(changes, "log")).toEqual(clean);
    expect(model.compare(latest, "latest")).toEqual(clean);
    expect(model.compare(table, "table")).toEqual(clean);
  });

  it("notices the loss, repetition or alteration of any one change", () => {
    for (const [index, change] of changes.entries()) {
      expect(model.compare(changes.toSpliced(index, 1), "log").missing).toHaveLength(1);
      expect(model.compare(changes.toSpliced(index, 0, change), "log").repeated).toHaveLength(1);
      const altered = changes.with(index, { ...change, text: `${change.text} ` });
      expect(model.compare(altered, "log").changed).toHaveLength(1);
    }
  });

  it("notices changes out of order, an outdated row, and an id of the wrong type", () => {
    expect(model.compare(changes.toReversed(), "log").missing).not.toEqual([]);
    const deleted = latest.find(({ text }) => text === null)!;
    const outdated = changes.find(({ id }) => id === deleted.id)!;
    expect(model.compare([...table, outdated], "table").missing).toEqual([
      `the deletion of id ${deleted.id}`,
    ]);
    expect(model.compare([{ id: "1" as never, text: changes[0]!.text }], "log").changed).toHaveLength(1);
  });
});
