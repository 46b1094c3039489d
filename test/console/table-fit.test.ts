// test: the columns of a table at every width.
import { expect, test } from "vitest";
import { type ColumnSize, fitColumns } from "../../tools/console/pages/ui/table-fit.ts";

const all: ColumnSize[] = [
  {},
  { width: 90, isMinor: true },
  { width: 140 },
  { minWidth: 200, isMinor: true },
];

test("a table drops minor columns, last first, and never squeezes the others", () => {
  expect(fitColumns(all, 590)).toEqual({ columns: all, width: 590 });
  expect(fitColumns(all, 589)).toEqual({ columns: all.slice(0, 3), width: 390 });
  expect(fitColumns(all, 100)).toEqual({ columns: [all[0], all[2]], width: 300 });
});

test("the column by which a table is sorted stays", () => {
  expect(fitColumns(all, 100, all[3]).columns).toEqual([all[0], all[2], all[3]]);
});
