// One connector: its tasks, settings, offsets and log, and the actions on it.
import { type ReactNode, useState } from "react";
import { type Control, controlCommand } from "../../commands/connect.ts";
import type { ConnectorView, FlagRow, LogLine, TaskRow } from "../../server/connect/connectors.ts";
import type { Setting } from "../../server/connect/masking.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { TopicLinks } from "../streams/cells.tsx";
import { ActionButton, ActionDialog, DialogButton } from "../ui/action.tsx";
import { count, counted, moment, momentWidth } from "../ui/amounts.ts";
import { CopyButton } from "../ui/controls.tsx";
import { Badge, Card, Empty, Facts, Notice, Page, Tabs, useTab } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { navigate, useParameter } from "../ui/view.ts";
import { EditButton } from "./editor.tsx";
import { firstError, hasFailed, overallState, WorkBadge, warningsOf } from "./work.tsx";
import { useWorkers } from "./workers.tsx";

const tabs = { tasks: "Tasks", settings: "Settings", offsets: "Offsets", log: "Log" };

const code = (text: string): ReactNode => (
  <pre>
    <Text isMultiline>{text}</Text>
  </pre>
);

const taskColumns: readonly Column<TaskRow>[] = [
  { title: "Task", width: 70, cell: ({ id }) => id },
  { title: "State", width: 130, cell: ({ state }) => <WorkBadge state={state} /> },
  { title: "Worker", isMinorOnPhones: true, cell: ({ worker }) => <Text>{worker ?? "–"}</Text> },
  { title: "Records written", width: 130, isNumber: true, cell: ({ records }) => count(records) },
  { title: "Skipped", width: 100, isNumber: true, isMinor: true, cell: ({ skipped }) => count(skipped) },
  { title: "Lag", width: 100, isNumber: true, cell: ({ lag }) => count(lag) },
  {
    title: "Last progress",
    width: momentWidth,
    isMinor: true,
    cell: ({ lastProgressMs }) => moment(lastProgressMs),
  },
];

const flagColumns: readonly Column<FlagRow>[] = [
  { title: "Since", width: momentWidth, isMinor: true, cell: ({ sinceMs }) => moment(sinceMs) },
  {
    title: "Problem",
    wraps: true,
    cell: ({ id, problem }) => (
      <div>
        {code(id)}
        <Text>{problem}</Text>
      </div>
    ),
  },
  {
    title: "Command",
    wraps: true,
    cell: ({ repair, dismiss }) => (
      <div>
        <Text>{repair ? "To repair it:" : "No command repairs it. To dismiss it:"}</Text>
        {code(repair || dismiss)}
      </div>
    ),
  },
  {
    title: "Copy",
    width: 64,
    cell: ({ repair, dismiss }) => <CopyButton text={repair || dismiss} label="Copy the command" />,
  },
];

const settingColumns: readonly Column<Setting>[] = [
  { title: "Setting", wraps: true, cell: ({ name }) => code(name) },
  { title: "Value", wraps: true, cell: ({ value }) => code(value) },
];

const offsetColumns: readonly Column<{ partition: string; offset: string }>[] = [
  { title: "Partition", wraps: true, cell: ({ partition }) => code(partition) },
  { title: "Offset", wraps: true, cell: ({ offset }) => code(offset) },
];

const logColumns: readonly Column<LogLine>[] = [
  { title: "Time", width: momentWidth, isMinorOnPhones: true, cell: ({ time }) => moment(Date.parse(time)) },
  {
    title: "Level",
    width: 90,
    cell: ({ level }) => (
      <Badge tone={level === "error" ? "bad" : level === "warn" ? "warning" : "plain"}>
        <Text>{level}</Text>
      </Badge>
    ),
  },
  { title: "Task", width: 60, isMinor: true, cell: ({ task }) => count(task) },
  { title: "Message", wraps: true, cell: ({ message }) => code(message) },
];

export function ConnectorPage(): ReactNode {
  const [name] = useParameter("name");
  const polled = usePolled(["connector", name], () => api.connect.connector.$get({ query: { name } }));
  const view = polled.data?.data;
  useWorkers();
  return (
    <Page
      title={name}
      parent={{ page: "connect", title: "Connect" }}
      status={view && !polled.isError && <WorkBadge state={overallState(view)} />}
      actions={view && <Actions key={name} view={view} />}
    >
      <Loaded from={polled}>{(data) => <Connector view={data} />}</Loaded>
    </Page>
  );
}

function Actions({ view }: { view: ConnectorView }): ReactNode {
  const { name, state } = view;
  const [cluster] = useState(view.cluster);
  const action = (control: Control) => ({
    command: controlCommand(control, name),
    async run(): Promise<string> {
      await api.connect.control.$post({ json: { name, cluster, control } });
      if (control !== "delete") return `Asked the worker to ${control} ${name}.`;
      navigate("connect");
      return `Deleted ${name}.`;
    },
  });
  const isHalted = state === "PAUSED" || state === "STOPPED";
  return (
    <>
      <ActionButton icon={isHalted ? "play" : "pause"} {...action(isHalted ? "resume" : "pause")}>
        {isHalted ? "Resume" : "Pause"}
      </ActionButton>
      <ActionButton icon="power" disabled={state === "STOPPED"} {...action("stop")}>
        Stop
      </ActionButton>
      <ActionButton icon="rewind" disabled={state === "STOPPED"} {...action("restart")}>
        Restart
      </ActionButton>
      <DialogButton
        icon="trash"
        dialog={
          <ActionDialog title={`Delete ${name}?`} verb="Delete connector" isDestructive {...action("delete")}>
            <p>
              This ends {counted(view.tasks.length, "task")} of <Text>{cluster}</Text> and deletes the
              settings, including their secrets. Topics and offsets stay, so a new connector of the same name
              continues where this one stopped.
            </p>
          </ActionDialog>
        }
      >
        Delete
      </DialogButton>
      <EditButton connector={view} />
    </>
  );
}

function Connector({ view }: { view: ConnectorView }): ReactNode {
  const tab = useTab(tabs);
  const { name, topics, tasks } = view;
  const error = firstError(view);
  const traces = [view, ...tasks].filter(({ trace }) => trace !== null);
  return (
    <>
      {error !== undefined && <Notice tone={hasFailed(view) ? "bad" : "warning"} text={error} />}
      {warningsOf(view)
        .slice(0, 20)
        .map((warning) => (
          <Notice key={warning} tone="warning" text={warning} />
        ))}
      {view.flags.length > 0 && (
        <Card isFlush title="Flags" note="Each stays until it is repaired or dismissed">
          <Table label="Flags" columns={flagColumns} rows={view.flags} keyOf={({ id }) => id} empty={null} />
        </Card>
      )}
      <Card>
        <Facts
          facts={{
            "Connect cluster": <Text>{view.cluster.replace(/^the (group )?/, "")}</Text>,
            Plugin: <Text>{view.plugin}</Text>,
            Type: <Text>{view.type ?? "–"}</Text>,
            Worker: <Text>{view.worker ?? "–"}</Text>,
            Topics: topics?.length === 0 ? "None used yet" : <TopicLinks names={topics ?? []} />,
          }}
        />
      </Card>
      <Tabs tabs={tabs} keep={{ name }} />
      {tab === "tasks" && (
        <Card isFlush>
          <Table
            label="Tasks"
            columns={taskColumns}
            rows={tasks}
            keyOf={({ id }) => id}
            empty={<Empty icon="connect" title="No tasks" />}
          />
        </Card>
      )}
      {tab === "tasks" &&
        traces.slice(0, 20).map((work) => (
          <Card
            key={"id" in work ? work.id : -1}
            title={`Error of ${"id" in work ? `task ${work.id}` : "the connector"}`}
          >
            {code(work.trace!)}
          </Card>
        ))}
      {tab === "settings" && (
        <Card
          isFlush
          title="Settings"
          note="Secrets are hidden, and so are options that the plugin does not declare"
        >
          <Table
            label="Settings"
            columns={settingColumns}
            rows={view.settings}
            keyOf={(row) => row.name}
            empty={<Empty title="No settings" />}
          />
        </Card>
      )}
      {tab === "offsets" && <Offsets name={name} />}
      {tab === "log" && <Log name={name} />}
    </>
  );
}

function Offsets({ name }: { name: string }): ReactNode {
  const polled = usePolled(["connector-offsets", name], () => api.connect.offsets.$get({ query: { name } }), {
    everyMs: 5_000,
  });
  return (
    <Loaded from={polled}>
      {({ total, rows }) => (
        <Card isFlush title={total > rows.length && `The first ${count(rows.length)} of ${count(total)}`}>
          <Table
            label="Offsets"
            columns={offsetColumns}
            rows={rows.map((row, at) => ({ ...row, at }))}
            keyOf={({ at }) => at}
            empty={<Empty title="No offsets are committed yet" />}
          />
        </Card>
      )}
    </Loaded>
  );
}

function Log({ name }: { name: string }): ReactNode {
  const polled = usePolled(["connector-log", name], () => api.connect.logs.$get({ query: { name } }));
  return (
    <Loaded from={polled}>
      {(lines) => (
        <Card isFlush title="Log" note="Newest first, and only from the worker that the console calls">
          <Table
            label="Log"
            columns={logColumns}
            rows={lines ?? []}
            keyOf={({ id }) => id}
            empty={<Empty title={lines ? "No recent lines" : "Kafka Connect does not serve its log"} />}
          />
        </Card>
      )}
    </Loaded>
  );
}
