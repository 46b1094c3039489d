// The Groups page. Names and states come first; members and lag follow for the rows in view.
import { type ReactNode, useMemo, useState } from "react";
import type { GroupList } from "../../server/groups/group-state.ts";
import type { GroupListing } from "../../server/topics/client-types.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { useFigures, useShown } from "../topics/shown.ts";
import { count } from "../ui/amounts.ts";
import { Sparkline } from "../ui/chart.tsx";
import { Filter } from "../ui/controls.tsx";
import { Card, Empty, Figure, Figures, Notice, Page } from "../ui/layout.tsx";
import { TopicLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, numberColumn, Table } from "../ui/table.tsx";
import { href, useParameter } from "../ui/view.ts";
import { DueLag, dueLag, groupColumn, Kind, Several, stateColumn } from "./cells.tsx";

export function GroupsPage(): ReactNode {
  const list = usePolled(["groups"], () => api.groups.list.$get());
  return (
    <Page title="Groups">
      <Loaded from={list}>{(data) => <Groups {...data} />}</Loaded>
    </Page>
  );
}

function Groups({ groups, problem }: GroupList): ReactNode {
  const [filter, setFilter] = useParameter("filter");
  const rows = useMemo(
    () => groups.filter(({ groupId }) => groupId.toLowerCase().includes(filter.trim().toLowerCase())),
    [groups, filter],
  );
  const [shown, setShown] = useShown();
  const [sortedBy, setSortedBy] = useState("");
  const columns = useColumns(["Members", "Lag"].includes(sortedBy) ? undefined : shown);
  const inState = (pattern: RegExp): string =>
    count(groups.filter(({ state }) => pattern.test(state)).length);
  return (
    <>
      {problem && <Notice tone="warning" title="Some groups may be missing." text={problem.message} />}
      {groups.length > 0 ? (
        <>
          <Figures>
            <Figure label="Groups">{count(groups.length)}</Figure>
            <Figure label="Stable">{inState(/Stable/)}</Figure>
            <Figure label="Rebalancing">{inState(/Rebalance|Assigning|Reconciling/)}</Figure>
            <Figure label="Empty">{inState(/Empty/)}</Figure>
          </Figures>
          <Card isFlush actions={<Filter label="Filter groups" value={filter} onChange={setFilter} />}>
            <Table
              label="Groups"
              columns={columns}
              rows={rows}
              keyOf={({ groupId }) => groupId}
              empty={<Empty icon="search" title="No group matches the filter" />}
              onSorted={setSortedBy}
              onShown={(some) => setShown(some.map(({ groupId }) => groupId))}
            />
          </Card>
        </>
      ) : (
        !problem && (
          <Card>
            <Empty icon="groups" title="No groups yet">
              A group appears when a consumer subscribes with a group id or commits an offset. On a secured
              cluster, the login must be allowed to describe it.
            </Empty>
          </Card>
        )
      )}
    </>
  );
}

function useColumns(shown: string[] | undefined): Column<GroupListing>[] {
  const summaries = useFigures(
    "group summaries",
    shown,
    api.read.groups.summaries.$post,
    ({ groupId }) => groupId,
  );
  const of = ({ groupId }: GroupListing) => summaries.get(groupId);
  const topics = (group: GroupListing): ReactNode => {
    const [first, ...others] = of(group)?.topics ?? [];
    if (first === undefined) return "–";
    return (
      <Several more={others.length} to={href("group", { name: group.groupId })}>
        <TopicLink name={first} />
      </Several>
    );
  };
  return [
    groupColumn,
    { ...stateColumn, cell: (group) => stateColumn.cell({ ...of(group), ...group }) },
    {
      title: "Type",
      width: 110,
      isMinor: true,
      cell: (group) => <Kind {...group} isStreams={of(group)?.isStreams ?? false} />,
    },
    { title: "Topics", isMinor: true, cell: topics },
    { ...numberColumn("Members", (group) => of(group)?.members), width: 90, isMinorOnPhones: true },
    {
      title: "Lag",
      width: 124,
      isNumber: true,
      cell: (group) => <DueLag {...of(group)} />,
      sortBy: (group) => dueLag(of(group)),
    },
    {
      title: "Trend",
      width: 94,
      isMinor: true,
      cell: (group) => <Sparkline values={of(group)?.trend ?? []} />,
    },
  ];
}
