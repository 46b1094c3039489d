// The first page: what is wrong, key figures, the brokers, traffic, partitions, lags and incidents.
import type { ReactNode } from "react";
import type { BrokerRow } from "../../server/cluster/overview.ts";
import type { Overview } from "../../server/cluster/overview-watch.ts";
import type { Checks } from "../../server/cluster/service-checks.ts";
import type { Traffic } from "../../server/cluster/traffic.ts";
import type { Rates } from "../../server/cluster/traffic-history.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { BrokerButtons } from "../failover/broker-buttons.tsx";
import { LatestIncidents } from "../failover/incident-list.tsx";
import { WorstLags } from "../groups/worst-lags.tsx";
import { SampleTraffic } from "../samples/sample-traffic.tsx";
import { byteRate, bytes, count, counted, rate } from "../ui/amounts.ts";
import { Chart, Sparkline } from "../ui/chart.tsx";
import { Badge, Card, Empty, Figure, Figures, Notice, Page } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { Text } from "../ui/text.tsx";
import { seriesColor } from "../ui/theme.ts";
import { href } from "../ui/view.ts";
import { MirrorCards } from "./mirrors.tsx";
import { PartitionMap } from "./partition-map.tsx";
import {
  BrokerLink,
  BrokersFigure,
  Measured,
  Missing,
  percent,
  StateBadges,
  Troubles,
  useOverview,
} from "./parts.tsx";

const cardsMax = 12;

export function OverviewPage(): ReactNode {
  const polled = useOverview();
  const traffic = usePolled(["cluster", "traffic"], () => api.cluster.traffic.$get(), { everyMs: 1_600 });
  const now = polled.isError || polled.data?.problem ? undefined : polled.data?.data;
  const checked = usePolled(["cluster", "checks"], () => api.cluster.checks.$get());
  const checks = checked.isError ? undefined : checked.data;
  const troubles = [...(polled.data?.data.troubles ?? []), ...(checks?.troubles ?? [])];
  const unchecked = now === undefined ? [] : uncheckedOf(now, checks);
  const isQuiet = now !== undefined && now.counts !== null && troubles.length === 0;
  const isPending = checks === undefined || checks.pending.length > 0;
  const status =
    isPending || unchecked.length > 0 ? (
      <Badge>{isPending ? "Checking" : "Partly checked"}</Badge>
    ) : (
      <Badge tone="good">No problems found</Badge>
    );
  const currentTraffic = traffic.isError || traffic.data?.problem ? undefined : traffic.data?.data;
  return (
    <Page title="Overview" status={isQuiet && status}>
      <Loaded from={polled}>
        {(overview) => (
          <>
            <Troubles troubles={troubles} />
            {unchecked.length > 0 && (
              <Notice tone="info" title="Not checked:">
                {unchecked.map((text) => (
                  <p key={text}>
                    <Text>{text}</Text>
                  </p>
                ))}
              </Notice>
            )}
            <Missing what="Partitions are" problem={overview.problems.topics} />
            <SampleTraffic />
            <KeyFigures overview={overview} traffic={currentTraffic} />
            <BrokerCards brokers={overview.brokers} />
            <MirrorCards />
            {overview.clusterId !== null && (
              <>
                <div className="columns level">
                  <Card title="Traffic" note={traffic.data?.data.origin === "offsets" && "From end offsets"}>
                    <Loaded from={traffic}>{(data) => <TrafficChart traffic={data} />}</Loaded>
                  </Card>
                  <PartitionMap />
                </div>
                <div className="columns level">
                  <WorstLags />
                  <LatestIncidents />
                </div>
              </>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** Without brokers nothing can be checked, and the troubles say so already. */
function uncheckedOf({ brokers, problems }: Overview, checks: Checks | undefined): string[] {
  if (!brokers.some(({ state }) => state === "up")) return [];
  const own = [
    ["The controller quorum", problems.quorum],
    ["Disks", problems.disks],
  ] as const;
  return [
    ...own.flatMap(([what, problem]) => (problem ? `${what}: ${problem.message}` : [])),
    ...(checks?.unchecked ?? []),
  ];
}

function KeyFigures({ overview, traffic }: { overview: Overview; traffic: Traffic | undefined }): ReactNode {
  const { counts } = overview;
  const recent = traffic?.points.slice(-40) ?? [];
  const flow = (label: string, key: keyof Rates, format: typeof rate): ReactNode => (
    <Figure label={label} note={<Sparkline values={recent.flatMap((point) => point[key] ?? [])} />}>
      {format(recent.at(-1)?.[key])}
    </Figure>
  );
  const hasBytes = (traffic?.origin ?? "metrics") === "metrics";
  const share = counts && `of ${counted(counts.partitions, "partition")}`;
  return (
    <Figures>
      <BrokersFigure overview={overview} />
      <Figure label="Topics" note={counts?.internalTopics ? `and ${counts.internalTopics} internal` : null}>
        {count(counts?.topics)}
      </Figure>
      <Figure label="Under-replicated" tone={counts?.underReplicated ? "warning" : undefined} note={share}>
        {count(counts?.underReplicated)}
      </Figure>
      <Figure label="Offline" tone={counts?.offline ? "bad" : undefined} note={share}>
        {count(counts?.offline)}
      </Figure>
      {flow("Records in", "inRecords", rate)}
      {hasBytes && flow("Bytes in", "inBytes", byteRate)}
      {hasBytes && flow("Bytes out", "outBytes", byteRate)}
    </Figures>
  );
}

function BrokerCards({ brokers }: { brokers: readonly BrokerRow[] }): ReactNode {
  if (brokers.length === 0) return null;
  const isMany = brokers.length > cardsMax;
  // Cards keep their places, unless that could hide one in trouble.
  const sorted = isMany ? brokers.toSorted((a, b) => +(a.state === "up") - +(b.state === "up")) : brokers;
  return (
    <>
      <div className="broker-cards">
        {sorted.slice(0, cardsMax).map((broker) => (
          <BrokerCard key={broker.id} broker={broker} />
        ))}
      </div>
      {isMany && <a href={href("brokers")}>All {brokers.length} brokers</a>}
    </>
  );
}

function BrokerCard({ broker }: { broker: BrokerRow }): ReactNode {
  const { id, state, load } = broker;
  const measured = (text: string): ReactNode => <Measured broker={broker}>{text}</Measured>;
  const facts = {
    Leaders: count(broker.leaders),
    Replicas: count(broker.replicas),
    ...(load && { CPU: measured(percent(load.cpuPercent)), Memory: measured(bytes(load.memoryBytes)) }),
  };
  return (
    <section className={`card broker-card ${state}`} aria-label={`Broker ${id}`}>
      <div className="row">
        <BrokerLink id={id} />
        <StateBadges broker={broker} />
      </div>
      <dl>
        {Object.entries(facts).map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <div className="actions">
        <BrokerButtons id={id} />
      </div>
    </section>
  );
}

function TrafficChart({ traffic: { origin, points } }: { traffic: Traffic }): ReactNode {
  if (origin === "none")
    return <Empty title="Traffic is not measured">This many partitions need the brokers' metrics.</Empty>;
  // The axis spans at least a minute, so that the first points do not jump about.
  const x = [Math.min(points[0]!.atMs - 1, points.at(-1)!.atMs - 60_000), ...points.map(({ atMs }) => atMs)];
  const line = (label: string, key: keyof Rates, color: number) => ({
    label,
    values: [null, ...points.map((point) => point[key])],
    color: seriesColor(color),
  });
  if (points.every(({ inRecords, inBytes }) => inRecords === null && inBytes === null))
    return <Empty icon="benchmark" title="No measurements yet" />;
  const hasBytes = origin === "metrics";
  return (
    <Chart
      label={`${hasBytes ? "Bytes written and read" : "Records written"} per second, up to 15 minutes back`}
      x={x}
      series={
        hasBytes
          ? [line("In", "inBytes", 0), line("Out", "outBytes", 1)]
          : [line("Records in", "inRecords", 0)]
      }
      format={hasBytes ? byteRate : rate}
      height={170}
    />
  );
}
