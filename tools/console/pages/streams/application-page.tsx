// One Streams application: its topology, tasks, instances and dropped records.
import type { ReactNode } from "react";
import type {
  ApplicationView,
  Drops,
  InstanceView,
  TaskView,
} from "../../server/streams/application-view.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { count, counted, moment, momentWidth, rate } from "../ui/amounts.ts";
import { Badge, Card, Empty, Figure, Figures, Notice, Page, Tabs, useTab } from "../ui/layout.tsx";
import { GroupLink, TopicLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, numberColumn, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { href, useParameter } from "../ui/view.ts";
import { flowColumns, StateBadge, TopicLinks } from "./cells.tsx";
import { Topology } from "./topology.tsx";

const tabs = { topology: "Topology", tasks: "Tasks", instances: "Instances", dropped: "Dropped records" };

const listed = (names: readonly string[]): ReactNode => <Text>{names.join(", ") || "none"}</Text>;

const taskStates = {
  running: <Badge tone="good">Running</Badge>,
  restoring: <Badge tone="info">Restoring</Badge>,
  assigned: <Badge>Assigned</Badge>,
  unassigned: <Badge>Unassigned</Badge>,
};

const taskColumns: readonly Column<TaskView>[] = [
  { title: "Task", width: 70, cell: ({ name }) => name, sortBy: ({ name }) => name },
  { title: "State", width: 120, cell: ({ state }) => taskStates[state], sortBy: ({ state }) => state },
  { title: "Reads", cell: ({ topics }) => <TopicLinks names={topics} /> },
  { title: "Instance", isMinor: true, cell: ({ instance }) => <Text>{instance ?? "–"}</Text> },
  ...flowColumns,
  { ...numberColumn("Dropped", (row) => row.dropped), width: 90 },
  { title: "Started", width: momentWidth, isMinor: true, cell: ({ sinceMs }) => moment(sinceMs) },
];

const instanceColumns: readonly Column<InstanceView>[] = [
  {
    title: "Instance",
    wraps: true,
    cell: ({ id, member, isOtherVersion }) => (
      <>
        <Text>{id ?? member}</Text> {isOtherVersion && <Badge tone="warning">Other topology</Badge>}
      </>
    ),
  },
  { title: "Host", width: 130, isMinor: true, cell: ({ host }) => <Text>{host.replace(/^\//, "")}</Text> },
  { title: "Active tasks", wraps: true, cell: (row) => (row.id === null ? "–" : listed(row.tasks)) },
  { title: "Standbys", wraps: true, cell: (row) => (row.id === null ? "–" : listed(row.standbys)) },
  { title: "Warming up", wraps: true, cell: (row) => (row.id === null ? "–" : listed(row.warmUps)) },
  { title: "Query address", isMinor: true, cell: ({ endpoint }) => <Text>{endpoint ?? "–"}</Text> },
];

const inputColumns: readonly Column<ApplicationView["inputs"][number]>[] = [
  { title: "Topic", cell: ({ topic }) => <TopicLink name={topic} /> },
  { title: "Partitions", width: 100, isNumber: true, cell: ({ partitions }) => count(partitions) },
  ...flowColumns,
];

const dropColumns: readonly Column<Drops>[] = [
  { title: "Processor", cell: ({ step }) => <Text>{step}</Text> },
  { title: "Reason", cell: ({ reason }) => <Text>{reason}</Text> },
  { title: "Records", width: 120, isNumber: true, cell: (row) => count(row.count) },
];

export function ApplicationPage(): ReactNode {
  const [name] = useParameter("name");
  const polled = usePolled(["application", name], () => api.streams.application.$get({ query: { name } }));
  const state = polled.isError ? undefined : polled.data?.data.state;
  return (
    <Page
      title={name}
      parent={{ page: "streams", title: "Streams" }}
      status={state && <StateBadge state={state} />}
    >
      <Loaded from={polled}>{(view) => <Application name={name} view={view} />}</Loaded>
    </Page>
  );
}

function Application({ name, view }: { name: string; view: ApplicationView }): ReactNode {
  const tab = useTab(tabs);
  const { library, state, tasks, instances } = view;
  const counting = tasks.filter(({ dropped }) => dropped !== null);
  const dropped = counting.length === 0 ? null : counting.reduce((sum, task) => sum + task.dropped!, 0);
  const restoring = tasks.filter((task) => task.state === "restoring").length;
  const standbys = instances.reduce((sum, one) => sum + one.standbys.length, 0);
  const inputs = (
    <Card title="Input topics" isFlush>
      <Table
        label="Input topics"
        columns={inputColumns}
        rows={view.inputs}
        keyOf={({ topic }) => topic}
        empty={<Empty icon="topics" title="No input topics are known" />}
      />
    </Card>
  );
  const partial = counting.length < tasks.length ? `in ${counting.length} of ${tasks.length} tasks` : null;
  // A group that has never finished a rebalance does not yet tell what it is.
  if (library === "java" || (library === null && state !== "rebalancing"))
    return (
      <>
        <Notice
          tone="info"
          title={library ? "This is a Kafka Streams application." : "This is not a Streams application."}
        >
          {library && "Java instances do not publish their topology or dropped records. "}
          Its members and offsets are on the page of the group <GroupLink name={name} />.
        </Notice>
        {inputs}
      </>
    );
  return (
    <>
      {state === "stopped" && (
        <Notice tone="info" title="No instance is running.">
          The figures come from the last commits. Lag grows until an instance starts.
        </Notice>
      )}
      {restoring > 0 && (
        <Notice tone="info" title={`${counted(restoring, "task is", "tasks are")} restoring.`}>
          A task counts as restoring from its assignment until its first commit.
        </Notice>
      )}
      <Figures>
        <Figure label="Instances" note={<a href={href("group", { name })}>Consumer group</a>}>
          {count(instances.length)}
        </Figure>
        <Figure label="Tasks" note={standbys > 0 ? `and ${counted(standbys, "standby")}` : undefined}>
          {count(tasks.length || null)}
        </Figure>
        <Figure label="Rate" note="over all input topics">
          {rate(view.rate)}
        </Figure>
        <Figure label="Lag">{count(view.lag)}</Figure>
        <Figure
          label="Dropped records"
          note={dropped === null ? "not reported" : (partial ?? "since each task started")}
        >
          {count(dropped)}
        </Figure>
      </Figures>
      <Tabs tabs={tabs} keep={{ name }} />
      {tab === "topology" && <TopologyCard view={view} />}
      {tab === "topology" && inputs}
      {tab === "tasks" && (
        <Card isFlush>
          <Table
            label="Tasks"
            columns={taskColumns}
            rows={tasks}
            keyOf={(task) => task.name}
            empty={<Empty icon="streams" title="No tasks are known" />}
          />
        </Card>
      )}
      {tab === "instances" && (
        <Card isFlush>
          <Table
            label="Instances"
            columns={instanceColumns}
            rows={instances}
            keyOf={({ member }) => member}
            empty={<Empty icon="streams" title="No instances" />}
          />
        </Card>
      )}
      {tab === "dropped" && <DropsCard drops={view.drops} counting={counting} partial={partial} />}
    </>
  );
}

function TopologyCard({ view }: { view: ApplicationView }): ReactNode {
  const { graph, outline, state } = view;
  if (graph !== null)
    return (
      <Card isFlush>
        <Topology graph={graph} view={view} />
      </Card>
    );
  if (outline !== null)
    return (
      <Card
        title="Topology as text"
        note="The instances run an earlier release, or the topology is too large to draw."
      >
        <pre>
          <Text isMultiline>{outline}</Text>
        </pre>
      </Card>
    );
  return (
    <Card>
      <Empty icon="streams" title="The topology is not available">
        {state === "rebalancing"
          ? "It appears when the rebalance has finished."
          : "Only running instances publish it."}
      </Empty>
    </Card>
  );
}

function DropsCard(props: {
  drops: readonly Drops[];
  counting: readonly TaskView[];
  partial: string | null;
}): ReactNode {
  const { drops, counting, partial } = props;
  if (counting.length === 0)
    return (
      <Card>
        <Empty title="Dropped records are not reported">
          Tasks report them when they commit. Instances of earlier releases do not.
        </Empty>
      </Card>
    );
  const starts = counting.map(({ sinceMs }) => sinceMs!).sort((a, b) => a - b);
  const first = moment(starts[0]!);
  const last = moment(starts.at(-1)!);
  const when = first === last ? `at ${first}` : `between ${first} and ${last}`;
  return (
    <Card
      isFlush
      title="Dropped records"
      note={`Counted ${partial ?? ""} since each task last started, ${when}`}
    >
      <Table
        label="Dropped records"
        columns={dropColumns}
        rows={drops}
        keyOf={({ step, reason }) => JSON.stringify([step, reason])}
        empty={<Empty icon="good" title="No record was dropped" />}
      />
    </Card>
  );
}
