// test: the delays of an application, and when they count as calm again.
import { expect, it } from "vitest";
import { calmAfterMs, delayOf, type Trip } from "./delays.ts";

/** Ten records a second. In each second, every third has the given delay; null never arrives. */
function trips(...seconds: (number | null)[]): Trip[] {
  return Array.from({ length: seconds.length * 10 }, (_, at) => {
    const ms = at % 3 === 0 ? seconds[Math.floor(at / 10)]! : 10;
    return { sentMs: at * 100, receivedMs: ms === null ? null : at * 100 + ms };
  });
}
const calm = trips(10);

it("counts a record that has not arrived with its delay so far", () => {
  expect(delayOf(calm, trips(300, null), 9_000)).toEqual({
    calmMs: 10,
    medianMs: 10,
    longestMs: 7_800,
    records: 20,
    undelivered: 3,
  });
});

it.each([
  ["at once if nothing was noticed", [10, 10, 40, 10, 10], 0],
  ["after the last bad second", [300, 10, 300, 10, 10, 10, 10, 10], 3_000],
  ["not before five calm seconds", [300, 10, 10, 10, 10], null],
  ["not while a third of the records is late", [300, 300, 300, 300, 300, 300], null],
  ["not while records are missing", [10, 10, 10, 10, 10, null], null],
])("is calm again %s", (_, seconds, expected) => {
  expect(calmAfterMs(calm, trips(...seconds), seconds.length * 1_000 + 100)).toBe(expected);
});
