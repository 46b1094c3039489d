// test: the names of the options of a running application.
import { expect, it } from "vitest";
import { readStreamsOptions } from "./run-options.ts";

it("accepts standbyReplicas under its old name too", () => {
  const bootstrap = "broker:9092";
  expect(readStreamsOptions("run", { bootstrap, standbyReplicas: 2 }).standbyReplicas).toBe(2);
  expect(readStreamsOptions("run", { bootstrap, copies: 2 }).standbyReplicas).toBe(2);
  expect(() => readStreamsOptions("run", { bootstrap, standbyReplicas: 1, copies: 2 })).toThrow(
    "give only standbyReplicas",
  );
});

it("accepts cacheEntries under its old name too", () => {
  expect(readStreamsOptions("run", { bootstrap: "broker:9092", cacheRows: 7 }).cacheEntries).toBe(7);
});
