// adapter: the columns for the rate and the lag of an application, a task or an input topic.
import type { Flow } from "../../server/streams/progress.ts";
import { count, rate } from "../ui/amounts.ts";
import type { Column } from "../ui/table.tsx";

export const flowColumns: readonly Column<Flow>[] = [
  { title: "Rate", width: 90, isNumber: true, cell: (row) => rate(row.rate), sortBy: (row) => row.rate },
  { title: "Lag", width: 100, isNumber: true, cell: (row) => count(row.lag), sortBy: (row) => row.lag },
];
