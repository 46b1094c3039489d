// test: which committed offsets the model of groups lets a member fetch.
import { describe, expect, it } from "vitest";
import { GroupModel } from "./group-model.ts";
import { CheckCounts } from "./invariants.ts";

describe("a fetch of a committed offset", () => {
  it("may return what was current at any time during it, and nothing older", () => {
    const model = new GroupModel(new CheckCounts());
    const commit = (offset: number): void => model.acknowledge("g", 0, model.begin("g", 0, offset));
    commit(1);
    commit(2);
    const fetch = { groupId: "g", partition: 0, begunAt: model.beginFetch() };
    commit(3);
    for (const offset of [2, 3]) expect(() => model.fetched(fetch, offset)).not.toThrow();
    for (const offset of [-1, 1, 4]) expect(() => model.fetched(fetch, offset)).toThrow("expected one of");
  });
});
