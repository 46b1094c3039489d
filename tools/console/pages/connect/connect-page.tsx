// The connectors and workers of the Connect cluster.
import type { ReactNode } from "react";
import type { ConnectorRow } from "../../server/connect/connectors.ts";
import type { WorkerSearch } from "../../server/connect/workers.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { count } from "../ui/amounts.ts";
import { Filter } from "../ui/controls.tsx";
import { Badge, Card, Empty, Figure, Figures, Page, Tabs, useTab } from "../ui/layout.tsx";
import { NamedLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table, textColumn } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { useParameter } from "../ui/view.ts";
import { EditButton } from "./editor.tsx";
import {
  firstError,
  hasFailed,
  overallState,
  runningTasks,
  shortClass,
  WorkBadge,
  warningsOf,
} from "./work.tsx";
import { NoWorker, useWorkers, WorkerTable, workersOf } from "./workers.tsx";

const tabs = { connectors: "Connectors", workers: "Workers" };

const columns: readonly Column<ConnectorRow>[] = [
  {
    title: "Connector",
    cell: ({ name }) => <NamedLink page="connector" name={name} />,
    sortBy: (row) => row.name,
  },
  {
    title: "State",
    width: 130,
    cell: (row) => <WorkBadge state={overallState(row)} />,
    sortBy: overallState,
  },
  { ...textColumn("Type", ({ type }) => type), width: 80, isMinor: true },
  { title: "Plugin", isMinor: true, cell: ({ plugin }) => <Text>{shortClass(plugin)}</Text> },
  { title: "Tasks running", width: 120, cell: runningTasks },
  {
    title: "Warnings",
    width: 100,
    isNumber: true,
    cell: (row) =>
      warningsOf(row).length > 0 && <Badge tone="warning">{count(warningsOf(row).length)}</Badge>,
    sortBy: (row) => warningsOf(row).length,
  },
  {
    title: "Error",
    wraps: true,
    cell: (row) => <Text>{firstError(row) ?? row.flags[0]?.problem ?? ""}</Text>,
  },
];

export function ConnectPage(): ReactNode {
  const { connect } = useSession();
  const search = useWorkers();
  const list = usePolled(["connect", connect?.url], () => api.connect.list.$get(), {
    isEnabled: connect !== null,
  });
  if (connect === null)
    return (
      <Page title="Connect">
        <Loaded from={search}>{(found) => <NoWorker search={found} />}</Loaded>
      </Page>
    );
  const found = search.data?.data;
  const isSilent = list.data === undefined && list.errorUpdateCount > 0;
  return (
    <Page title="Connect" status={<span className="muted">{connect.url}</span>} actions={<EditButton />}>
      <Loaded from={list}>{(rows) => <Connectors all={rows} search={found} />}</Loaded>
      {isSilent && found?.workers[0] && <WorkerTable rows={workersOf([], found)} />}
    </Page>
  );
}

function Connectors({
  all,
  search,
}: {
  all: readonly ConnectorRow[];
  search: WorkerSearch | undefined;
}): ReactNode {
  const tab = useTab(tabs);
  const [filter, setFilter] = useParameter("filter");
  const none = (
    <Empty icon="connect" title="No connectors">
      A connector moves data between topics and another system. Create one here, or from a file with{" "}
      <code>ottla connect apply</code>.
    </Empty>
  );
  const failed = all.filter(hasFailed).length;
  const workers = workersOf(all, search);
  const rows = all
    .filter(({ name }) => name.toLowerCase().includes(filter.toLowerCase()))
    .sort((one, other) => +hasFailed(other) - +hasFailed(one) || one.name.localeCompare(other.name));
  return (
    <>
      <Figures>
        <Figure label="Connectors">{count(all.length)}</Figure>
        <Figure label="Failed" tone={failed > 0 ? "bad" : undefined}>
          {count(failed)}
        </Figure>
        <Figure label="Tasks running">{runningTasks({ tasks: all.flatMap(({ tasks }) => tasks) })}</Figure>
        <Figure label="Workers">{count(workers.filter(({ tasks }) => tasks !== null).length)}</Figure>
      </Figures>
      <Tabs tabs={tabs} />
      {tab === "connectors" ? (
        <Card isFlush actions={<Filter label="Filter connectors" value={filter} onChange={setFilter} />}>
          <Table
            label="Connectors"
            columns={columns}
            rows={rows}
            keyOf={({ name }) => name}
            empty={all.length === 0 ? none : <Empty icon="search" title="No connector matches" />}
          />
        </Card>
      ) : (
        <WorkerTable rows={workers} />
      )}
    </>
  );
}
