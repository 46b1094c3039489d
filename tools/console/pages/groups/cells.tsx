// How the tables show a group's name, type, state and lag.
import type { ReactNode } from "react";
import { useSession } from "../api/session.ts";
import { href } from "../ui/view.ts";
import "../topics/topics.css";
import type { GroupSummary } from "../../server/groups/group-state.ts";
import type { GroupListing, GroupState, TotalLag } from "../../server/topics/client-types.ts";
import { about, count } from "../ui/amounts.ts";
import { Sparkline } from "../ui/chart.tsx";
import { Badge } from "../ui/layout.tsx";
import { GroupLink } from "../ui/links.tsx";
import type { Column } from "../ui/table.tsx";

export function Lag({ lag, isPartial }: TotalLag): ReactNode {
  if (!isPartial) return count(lag);
  return <span title="The lag of some partitions is unknown.">{lag ? `≥ ${count(lag)}` : "–"}</span>;
}

type Lagging = Partial<Pick<GroupSummary, "lag" | "isPartial" | "delayed">>;

export const dueLag = ({ lag = null, delayed = 0 }: Lagging = {}): number | null =>
  lag === null ? null : lag - delayed;

/** For lists, where a queue's delayed jobs should not look like a backlog. */
export function DueLag(group: Lagging): ReactNode {
  return (
    <>
      <Lag lag={dueLag(group)} isPartial={group.isPartial ?? false} />
      {group.delayed ? <span className="muted"> + {about(group.delayed)} delayed</span> : null}
    </>
  );
}

type StateProps = { readonly state: GroupState } & Pick<GroupSummary, "delivery">;

export function State({ state, delivery }: StateProps): ReactNode {
  if (delivery?.problem) return <Badge tone="bad">Stuck</Badge>;
  if (state === "Stable") return <Badge tone="good">Stable</Badge>;
  if (/Rebalance|Assigning|Reconciling/.test(state)) return <Badge tone="info">Rebalancing</Badge>;
  return <Badge tone={state === "Unknown" ? "warning" : "plain"}>{state}</Badge>;
}

/** The first of several links, and a link to the others. */
export function Several({
  children,
  more,
  to,
}: {
  children: ReactNode;
  more: number;
  to: string;
}): ReactNode {
  return (
    <span className="several">
      {children}
      {more > 0 && (
        <a className="muted" href={to}>
          +{count(more)}
        </a>
      )}
    </span>
  );
}

export const groupColumn: Column<Pick<GroupListing, "groupId">> = {
  title: "Group",
  cell: ({ groupId }) => <GroupLink name={groupId} />,
  sortBy: ({ groupId }) => groupId,
};

export const stateColumn: Column<StateProps> = {
  title: "State",
  width: 120,
  isMinorOnPhones: true,
  cell: (group) => <State {...group} />,
  sortBy: ({ state }) => state,
};

export const summaryColumns = {
  group: groupColumn,
  state: stateColumn,
  trend: { title: "Trend", width: 90, isMinor: true, cell: ({ trend }) => <Sparkline values={trend} /> },
  lag: {
    title: "Lag",
    width: 124,
    isNumber: true,
    cell: (group) => <DueLag {...group} />,
    sortBy: dueLag,
  },
} satisfies Record<string, Column<GroupSummary>>;

type KindProps = Pick<GroupListing, "groupId" | "type" | "protocolType"> & { readonly isStreams: boolean };

/** A group's type, as a link if it belongs to Streams or Connect. */
export function Kind({ groupId, type, protocolType, isStreams }: KindProps): ReactNode {
  // Sink connectors are recognizable only by the default name of their group.
  const isSink = useSession().connect !== null && groupId.startsWith("connect-");
  if (isStreams) return <a href={href("application", { name: groupId })}>Streams</a>;
  if (protocolType === "connect" || isSink) return <a href={href("connect")}>Connect</a>;
  return type[0]!.toUpperCase() + type.slice(1);
}
