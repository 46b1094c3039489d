// The list of Streams applications.
import type { ReactNode } from "react";
import type { ApplicationList, ApplicationRow } from "../../server/streams/applications.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { count, counted } from "../ui/amounts.ts";
import { Filter } from "../ui/controls.tsx";
import { Badge, Card, Empty, Notice, Page } from "../ui/layout.tsx";
import { NamedLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { useParameter } from "../ui/view.ts";
import { flowColumns, StateBadge, TopicLinks } from "./cells.tsx";

const columns: readonly Column<ApplicationRow>[] = [
  {
    title: "Application",
    sortBy: ({ name }) => name,
    cell: ({ name, library }) => (
      <>
        <NamedLink page="application" name={name} /> {library === "java" && <Badge>Kafka Streams</Badge>}
      </>
    ),
  },
  {
    title: "State",
    width: 130,
    cell: ({ state }) => <StateBadge state={state} />,
    sortBy: (row) => row.state,
  },
  { title: "Reads", isMinor: true, cell: ({ topics }) => <TopicLinks names={topics} /> },
  { title: "Instances", width: 90, isNumber: true, cell: ({ instances }) => count(instances) },
  ...flowColumns,
];

export function StreamsPage(): ReactNode {
  const list = usePolled(["streams"], () => api.streams.list.$get());
  return (
    <Page title="Streams">
      <Loaded from={list}>{(data) => <Applications {...data} />}</Loaded>
    </Page>
  );
}

function Applications({ applications, unchecked, problem }: ApplicationList): ReactNode {
  const [filter, setFilter] = useParameter("filter");
  const rows = applications.filter(({ name }) => name.toLowerCase().includes(filter.toLowerCase()));
  const hasAny = applications.length > 0;
  const none = (
    <Empty icon="streams" title="No Streams applications">
      A program that uses <code>ottla/streams</code> appears here once it starts, with its topology, tasks and
      lag. On a secured cluster, the login must be allowed to describe its group.
    </Empty>
  );
  return (
    <>
      {problem && <Notice tone="warning" title="This list may be incomplete." text={problem.message} />}
      {!problem && unchecked > 0 && (
        <Notice tone="info">Looking for stopped applications in {counted(unchecked, "more group")}…</Notice>
      )}
      <Card
        isFlush
        actions={hasAny && <Filter label="Filter applications" value={filter} onChange={setFilter} />}
      >
        <Table
          label="Applications"
          columns={columns}
          rows={rows}
          keyOf={({ name }) => name}
          empty={hasAny ? <Empty icon="search" title="No application matches" /> : none}
        />
      </Card>
    </>
  );
}
