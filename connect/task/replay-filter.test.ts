// test: only an identical replay of the records after the last offset is dropped.
import { expect, it } from "vitest";
import type { ConvertedRecord } from "./record-path.ts";
import { ReplayFilter } from "./replay-filter.ts";

/** A letter is a record, a capital one has an offset, `!` is a transient error and `.` the end of a poll. */
function written(script: string): string {
  const filter = new ReplayFilter();
  return script.replace(/./g, (step) => {
    if (step === "!") filter.rewind();
    if (step === ".") filter.clear();
    if (!/\w/.test(step)) return "";
    const value = step.toLowerCase();
    const record = { topic: "t", key: null, value: Buffer.from(value) } as unknown as ConvertedRecord;
    const isNew = filter.isNew(record, step !== value);
    if (step !== value) filter.advance();
    return isNew ? value : "";
  });
}

it.each([
  ["ab!abC", "abc"],
  ["ab!a!abc!abcD", "abcd"],
  ["ab!AbC", "abc"],
  ["aB!aB", "abab"],
  ["ab!cab", "abcab"],
  ["aa!aaa", "aaa"],
  ["ab.ab", "abab"],
])("%s writes %s", (script, expected) => {
  expect(written(script)).toBe(expected);
});

it.each([{ partition: 1 }, { timestamp: 2 }, { headers: [{ key: "id", value: Buffer.from("2") }] }])(
  "keeps a record that differs only in %o",
  (difference) => {
    const filter = new ReplayFilter();
    const headers = [{ key: "id", value: Buffer.from("1") }];
    const record = { topic: "t", partition: 0, timestamp: 1, key: null, value: Buffer.from("a"), headers };
    filter.isNew(record, false);
    filter.rewind();
    expect(filter.isNew(structuredClone(record), false)).toBe(false);
    filter.rewind();
    expect(filter.isNew({ ...record, ...difference }, false)).toBe(true);
  },
);
