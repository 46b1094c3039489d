// The cells and columns that the tables of the Streams pages share.

import type { ReactNode } from "react";
import type { ApplicationState } from "../../server/streams/application-view.ts";
import type { Flow } from "../../server/streams/progress.ts";
import { count, rate } from "../ui/amounts.ts";
import { Badge } from "../ui/layout.tsx";
import type { Column } from "../ui/table.tsx";
import "./streams.css";
import { TopicLink } from "../ui/links.tsx";

const shownMax = 20;

export function TopicLinks({ names }: { names: readonly string[] }): ReactNode {
  if (names.length === 0) return "–";
  return (
    <span className="topic-links">
      {[...new Set(names.slice(0, shownMax))].map((name) => (
        <TopicLink key={name} name={name} />
      ))}
      {names.length > shownMax && <span>{`+${names.length - shownMax}`}</span>}
    </span>
  );
}

export function StateBadge({ state }: { state: ApplicationState }): ReactNode {
  if (state === "running") return <Badge tone="good">Running</Badge>;
  return state === "stopped" ? <Badge>Stopped</Badge> : <Badge tone="warning">Rebalancing</Badge>;
}

/** The columns for the rate and the lag of an application, a task or an input topic. */
export const flowColumns: readonly Column<Flow>[] = [
  { title: "Rate", width: 90, isNumber: true, cell: (row) => rate(row.rate), sortBy: (row) => row.rate },
  { title: "Lag", width: 100, isNumber: true, cell: (row) => count(row.lag), sortBy: (row) => row.lag },
];
