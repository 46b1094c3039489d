// The Failover page: the brokers, their timelines, the incidents found in them, and the partitions.
import "./failover.css";
import { type ReactNode, useEffect } from "react";
import { canaryCommand } from "../../commands/cluster.ts";
import type { CanaryStatus } from "../../server/failover/canary.ts";
import type { Incident } from "../../server/failover/incidents.ts";
import type { BrokerNow, Lanes } from "../../server/failover/routes.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { PartitionMap } from "../cluster/partition-map.tsx";
import { useOverview } from "../cluster/parts.tsx";
import { ActionButton } from "../ui/action.tsx";
import { counted, duration, moment } from "../ui/amounts.ts";
import { Button, Select } from "../ui/controls.tsx";
import { Badge, Card, Empty, Notice, Page } from "../ui/layout.tsx";
import { BrokerChip } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { Text } from "../ui/text.tsx";
import { navigate, setParameters, useParameter } from "../ui/view.ts";
import { BrokerButtons, SpeedButtons } from "./broker-buttons.tsx";
import { IncidentList, keyOf, NoTimelines, titleOf, zoomOf } from "./incident-list.tsx";
import { LaneChart } from "./lanes.tsx";

const spans = { 15000: "Last 15 s", 60000: "Last minute", 300000: "Last 5 min", 900000: "Last 15 min" };

export function FailoverPage(): ReactNode {
  const { isDev } = useSession();
  const [span, setSpan] = useParameter("span", "60000");
  const [from] = useParameter("from");
  const [selected] = useParameter("incident");
  const query = { spanMs: span, ...(from !== "" && { fromMs: from }) };
  const lanes = usePolled(["lanes", query], () => api.failover.lanes.$get({ query }), {
    everyMs: 500,
    keepsPrevious: true,
  });
  const brokers = usePolled(["failover-brokers"], () => api.failover.brokers.$get(), { everyMs: 700 });
  useZoomAfterKill(lanes.data?.data.incidents ?? []);
  const canary = lanes.data?.data.canary;
  usePolled(["canary-lease"], () => api.failover.canary.renew.$post({ json: {} }), {
    everyMs: 1_000,
    isEnabled: canary?.isOn === true,
  });
  const window =
    from === "" ? (
      <Select<string> aria-label="Time span" options={spans} value={span} onChange={setSpan} />
    ) : (
      <Button variant="primary" icon="play" onClick={() => navigate("failover")}>
        Back to live
      </Button>
    );
  return (
    <Page
      title="Failover"
      actions={[canary && <CanarySwitch key="canary" {...canary} />, <span key="window">{window}</span>]}
    >
      <Loaded from={brokers}>
        {(all) => (
          <ul className="broker-tiles" aria-label="Brokers">
            {all.map((broker) => (
              <BrokerTile key={broker.id} {...broker} />
            ))}
          </ul>
        )}
      </Loaded>
      <Loaded from={lanes}>
        {(data) => (
          <>
            <Timeline
              data={data}
              focus={
                lanes.isPlaceholderData ? undefined : data.incidents.find((one) => keyOf(one) === selected)
              }
            />
            <Card title="Incidents" isFlush>
              {data.incidents.length > 0 && <IncidentList incidents={data.incidents} selected={selected} />}
              {data.incidents.length === 0 && data.nodes.length === 0 && <NoTimelines unread={data.unread} />}
              {data.incidents.length === 0 && data.nodes.length > 0 && (
                <Empty icon="failover" title="No incidents">
                  {isDev
                    ? "Kill or pause a broker, and watch the others take over."
                    : "When a broker fails or the controller changes, it appears here with its phases."}
                </Empty>
              )}
            </Card>
          </>
        )}
      </Loaded>
      <PartitionMap />
    </Page>
  );
}

/** After Kill, the chart zooms to that failover as soon as it has begun, and follows it as it grows. */
function useZoomAfterKill(incidents: readonly Incident[]): void {
  const [killed] = useParameter("killed");
  const [at] = useParameter("at");
  const own = incidents.findLast(({ node, startMs }) => `${node}` === killed && startMs >= +at);
  const zoom = own?.phases && own.endMs > own.startMs ? JSON.stringify(zoomOf(own)) : null;
  useEffect(() => {
    if (zoom !== null) setParameters(JSON.parse(zoom));
  }, [zoom]);
}

const states = {
  up: ["good", "Up"],
  aside: ["warning", "Set aside"],
  starting: ["warning", "Starting"],
  fenced: ["warning", "Fenced"],
  paused: ["warning", "Paused"],
  silent: ["bad", "Not responding"],
  down: ["bad", "Down"],
} as const;

function BrokerTile({ id, state, isController, leads }: BrokerNow): ReactNode {
  const isSetAside = useOverview().data?.data.brokers.some((one) => one.id === id && one.isSetAside);
  const [tone, label] = states[state === "up" && isSetAside ? "aside" : state];
  return (
    <li className="card" aria-label={`Broker ${id}`}>
      <div className="row">
        <BrokerChip id={id} />
        <strong>Broker {id}</strong>
        {isController && <Badge tone="info">Controller</Badge>}
        <Badge tone={tone}>{label}</Badge>
      </div>
      <div className="row">
        <span className="muted">{leads === null ? "Leads –" : `Leads ${counted(leads, "partition")}`}</span>
        <BrokerButtons id={id} />
      </div>
      <SpeedButtons id={id} />
    </li>
  );
}

function CanarySwitch({ isOn }: CanaryStatus): ReactNode {
  const run = async (): Promise<string> => {
    await api.failover.canary.$post({ json: { isOn: !isOn } });
    return isOn
      ? "The canary is off. This command runs one in a terminal."
      : "The canary writes to __ottla_canary while this page is open.";
  };
  return (
    <ActionButton role="switch" aria-checked={isOn} command={canaryCommand} run={run}>
      <i className="switch" />
      Canary
    </ActionButton>
  );
}

function Timeline({ data, focus }: { data: Lanes; focus: Incident | undefined }): ReactNode {
  const { canary, nodes, unread, notes, omitted, nowMs } = data;
  const isStuck = canary.sentMs === null || nowMs - canary.sentMs > 2_000;
  const missing = nodes.length === 0 ? [] : unread.map(({ address }) => address);
  return (
    <Card title={focus ? titleOf(focus) : "Timeline"} note={focus && moment(focus.startMs)}>
      {canary.problem?.kind === "denied" && (
        <Notice tone="warning" title="The canary is not allowed." text={canary.problem.message} />
      )}
      <LaneChart data={data} focus={focus} />
      {canary.problem?.kind === "unavailable" && canary.isOn && isStuck && (
        <Notice tone="warning" title="The canary cannot write:" text={canary.problem.message} />
      )}
      {missing.length > 0 && (
        <p className="muted">
          No timeline has been read from <Text>{missing.join(", ")}</Text>.
        </p>
      )}
      {omitted > 0 && <p className="muted">{counted(omitted, "earlier event")} of this time not shown.</p>}
      {notes.length > 0 && (
        <details className="notes">
          <summary>{counted(notes.length, "event")}</summary>
          <ol>
            {notes.map(({ node, atMs, text }, at) => (
              // biome-ignore lint/suspicious/noArrayIndexKey: notes have no identity, and no state.
              <li key={at}>
                <time className="muted">
                  {focus && atMs >= focus.startMs ? `+${duration(atMs - focus.startMs)}` : moment(atMs)}
                </time>
                <BrokerChip id={node} />
                <Text>{text}</Text>
              </li>
            ))}
          </ol>
        </details>
      )}
    </Card>
  );
}
