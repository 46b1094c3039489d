// The Connect workers that the console has found in their groups.
import { type ReactNode, useEffect } from "react";
import { manageCommand } from "../../commands/connect.ts";
import type { ConnectorRow } from "../../server/connect/connectors.ts";
import type { FoundWorker, WorkerSearch } from "../../server/connect/workers.ts";
import type { Reading } from "../../server/source.ts";
import { api } from "../api/client.ts";
import { type Polled, queryClient, usePolled } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { ActionButton } from "../ui/action.tsx";
import { count } from "../ui/amounts.ts";
import { Badge, Card, Empty, Notice } from "../ui/layout.tsx";
import { GroupLink } from "../ui/links.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";

/** Also keeps the session up to date, whose commands name the worker. */
export function useWorkers(): Polled<Reading<WorkerSearch>> {
  const polled = usePolled(["connect workers"], () => api.connect.workers.$get());
  const known = useSession().connect?.url ?? null;
  const url = polled.data?.data.url;
  // biome-ignore lint/correctness/useExhaustiveDependencies: each poll tries again.
  useEffect(() => {
    if (url !== undefined && url !== known) void queryClient.invalidateQueries({ queryKey: ["session"] });
  }, [url, known, polled.dataUpdatedAt]);
  return polled;
}

interface WorkerRow {
  /** As HOST:PORT. */
  readonly id: string;
  readonly found: FoundWorker | undefined;
  /** Null for a worker of another Connect cluster. */
  readonly connectors: number | null;
  readonly tasks: number | null;
}

function stateOf({ found }: WorkerRow): ReactNode {
  if (!found?.isCalled) return <span className="muted">Not called</span>;
  if (found.problem === null) return <Badge tone="good">Reachable</Badge>;
  return found.problem.kind === "denied" ? (
    <Badge tone="warning">Refuses</Badge>
  ) : (
    <Badge tone="bad">Unreachable</Badge>
  );
}

const columns: readonly Column<WorkerRow>[] = [
  { title: "Worker", cell: ({ id }) => <Text>{id}</Text> },
  { title: "REST API", width: 130, cell: stateOf },
  {
    title: "Group",
    isMinor: true,
    cell: ({ found }) => (found?.group ? <GroupLink name={found.group} /> : "–"),
  },
  { title: "Connectors", width: 100, isNumber: true, cell: (row) => count(row.connectors) },
  { title: "Tasks", width: 80, isNumber: true, cell: (row) => count(row.tasks) },
];

export function workersOf(rows: readonly ConnectorRow[], search: WorkerSearch | undefined): WorkerRow[] {
  // Unassigned work still names the worker that had it last.
  const work = rows
    .flatMap((row) => [row, ...row.tasks])
    .filter((one) => one.worker && one.state !== "UNASSIGNED");
  const assigned = Map.groupBy(work, ({ worker }) => worker!);
  const all = new Map(search?.workers.map((one) => [one.url.replace(/^\w+:\/\//, ""), one]));
  const group = search?.workers.find(({ url }) => url === search.url)?.group;
  return [...new Set([...assigned.keys(), ...all.keys()])].sort().map((id) => {
    const found = all.get(id);
    const own = assigned.get(id) ?? (found?.group === group ? [] : undefined);
    const tasks = own?.filter((one) => "id" in one).length ?? null;
    return { id, found, connectors: own ? own.length - tasks! : null, tasks };
  });
}

export function WorkerTable({ rows }: { rows: readonly WorkerRow[] }): ReactNode {
  return (
    <Card isFlush title="Workers">
      <Table
        label="Workers"
        columns={columns}
        rows={rows}
        keyOf={({ id }) => id}
        empty={<Empty title="No workers" />}
      />
    </Card>
  );
}

async function manage(cluster: string): Promise<string> {
  await api.connect.manage.$post({ json: { cluster } });
  queryClient.removeQueries({ type: "inactive" });
  return `The console manages ${cluster}.`;
}

/** For a console that has no worker to call. */
export function NoWorker({ search }: { search: WorkerSearch }): ReactNode {
  const [first] = search.workers;
  const others = search.workers.filter(
    (one) => one.isCalled && !one.problem && one.cluster !== search.cluster,
  );
  if (search.cluster !== null && others.length > 0)
    return (
      <>
        <Notice
          tone="warning"
          title={`The console cannot reach ${search.cluster}.`}
          actions={[...Map.groupBy(others, ({ cluster }) => cluster)].map(([cluster, [one]]) => (
            <ActionButton key={cluster} command={manageCommand(one!.url)} run={() => manage(cluster)}>
              <Text>{`Manage ${cluster}`}</Text>
            </ActionButton>
          ))}
        >
          It waits for a worker to return, since another cluster may have connectors of the same names.
        </Notice>
        <WorkerTable rows={workersOf([], search)} />
      </>
    );
  if (first === undefined)
    return (
      <Card>
        <Empty icon="connect" title="No Connect worker was found">
          A worker of <code>ottla connect run --group NAME</code> appears here by itself, and on a dev cluster
          so does a standalone one on port 8083. Name any other Ottla or Kafka Connect worker with the
          console's flag <code>--connect URL</code>.
          {search.problem && <Text>{` ${search.problem.message}`}</Text>}
        </Empty>
      </Card>
    );
  const reason = "Any group member can publish an address, so the console does not call these.";
  return (
    <>
      <Notice tone={first.problem ? "warning" : "info"} title="The console cannot use these workers yet.">
        <Text>{first.problem?.message ?? reason}</Text> To manage connectors, start the console with{" "}
        <code>--connect {first.url}</code>
        {first.problem?.kind === "denied" && " and the worker's login"}.
      </Notice>
      <WorkerTable rows={workersOf([], search)} />
    </>
  );
}
