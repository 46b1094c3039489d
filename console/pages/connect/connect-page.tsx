// adapter: the connectors and workers of the Connect cluster.
import type { ReactNode } from "react";
import type { ConnectorRow } from "../../server/connect/connectors.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { count } from "../ui/amounts.ts";
import { Filter } from "../ui/controls.tsx";
import { Badge, Card, Empty, Figure, Figures, Page, Tabs, useTab } from "../ui/layout.tsx";
import { NamedLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table } from "../ui/table.tsx";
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
  {
    title: "Type",
    width: 80,
    isMinor: true,
    cell: ({ type }) => <Text>{type ?? "–"}</Text>,
    sortBy: (row) => row.type,
  },
  { title: "Plugin", isMinor: true, cell: ({ className }) => <Text>{shortClass(className)}</Text> },
  { title: "Tasks running", width: 120, cell: runningTasks },
  {
    title: "Warnings",
    width: 100,
    isNumber: true,
    cell: (row) =>
      warningsOf(row).length > 0 && <Badge tone="warning">{count(warningsOf(row).length)}</Badge>,
    sortBy: (row) => warningsOf(row).length,
  },
  { title: "Error", wraps: true, cell: (row) => <Text>{firstError(row) ?? ""}</Text> },
];

interface WorkerRow {
  readonly id: string;
  readonly connectors: number;
  readonly tasks: number;
}

const workerColumns: readonly Column<WorkerRow>[] = [
  { title: "Worker", cell: ({ id }) => <Text>{id}</Text> },
  { title: "Connectors", width: 120, isNumber: true, cell: (row) => count(row.connectors) },
  { title: "Tasks", width: 120, isNumber: true, cell: (row) => count(row.tasks) },
];

function workersOf(rows: readonly ConnectorRow[]): WorkerRow[] {
  // Unassigned work still names the worker that had it last.
  const work = rows
    .flatMap((row) => [row, ...row.tasks])
    .filter((one) => one.worker && one.state !== "UNASSIGNED");
  return [...Map.groupBy(work, ({ worker }) => worker!)].map(([id, own]) => {
    const tasks = own.filter((one) => "id" in one).length;
    return { id, connectors: own.length - tasks, tasks };
  });
}

export function ConnectPage(): ReactNode {
  const { connect } = useSession();
  const list = usePolled(["connect"], () => api.connect.list.$get(), { isEnabled: connect !== null });
  if (connect === null)
    return (
      <Page title="Connect">
        <Card>
          <Empty icon="connect" title="No Connect worker is configured">
            Start a worker with <code>ottla connect run</code>, and the console with{" "}
            <code>--connect http://127.0.0.1:8083</code>. The URL of a Kafka Connect worker works too.
          </Empty>
        </Card>
      </Page>
    );
  return (
    <Page title="Connect" status={<span className="muted">{connect.url}</span>} actions={<EditButton />}>
      <Loaded from={list}>{(rows) => <Connectors all={rows} />}</Loaded>
    </Page>
  );
}

function Connectors({ all }: { all: readonly ConnectorRow[] }): ReactNode {
  const tab = useTab(tabs);
  const [filter, setFilter] = useParameter("filter");
  if (all.length === 0)
    return (
      <Card>
        <Empty icon="connect" title="No connectors">
          A connector moves data between topics and another system. Create one here, or from a file with{" "}
          <code>ottla connect apply</code>.
        </Empty>
      </Card>
    );
  const failed = all.filter(hasFailed).length;
  const workers = workersOf(all);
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
        <Figure label="Workers in use">{count(workers.length)}</Figure>
      </Figures>
      <Tabs tabs={tabs} />
      {tab === "connectors" ? (
        <Card isFlush actions={<Filter label="Filter connectors" value={filter} onChange={setFilter} />}>
          <Table
            label="Connectors"
            columns={columns}
            rows={rows}
            keyOf={({ name }) => name}
            empty={<Empty icon="search" title="No connector matches" />}
          />
        </Card>
      ) : (
        <Card isFlush title="Workers" note="Connect reports only those that have a connector or a task">
          <Table
            label="Workers"
            columns={workerColumns}
            rows={workers}
            keyOf={({ id }) => id}
            empty={<Empty title="No worker has anything assigned" />}
          />
        </Card>
      )}
    </>
  );
}
