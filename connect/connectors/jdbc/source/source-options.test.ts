// test: the database sources name their own topics, and say so if `topic` is set.
import { expect, it } from "vitest";
import { readOptions } from "../../../options.ts";
import { changeOptions } from "../../postgres-changes/change-options.ts";
import { sourceOptions } from "./source-options.ts";

it("warns that topic has no effect", () => {
  for (const options of [sourceOptions, changeOptions]) {
    expect(readOptions(options, { topic: "x" }).warnings.get("topic")).toContain("topic.prefix");
  }
});
