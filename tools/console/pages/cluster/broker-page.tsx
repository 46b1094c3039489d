// One broker: its state and load, its log directories, and its settings.
import type { ReactNode } from "react";
import type { BrokerRow } from "../../server/cluster/overview.ts";
import type { Overview } from "../../server/cluster/overview-watch.ts";
import { BrokerButtons } from "../failover/broker-buttons.tsx";
import { Settings } from "../topics/settings.tsx";
import { byteRate, bytes, count, duration } from "../ui/amounts.ts";
import { Button } from "../ui/controls.tsx";
import { Badge, Card, Empty, Facts, Figure, Figures, Notice, Page } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Text, visible } from "../ui/text.tsx";
import { navigate, useParameter } from "../ui/view.ts";
import { Moves } from "./moves.tsx";
import {
  DiskBar,
  Measured,
  MissingMetrics,
  percent,
  roles,
  StateBadges,
  Troubles,
  useOverview,
} from "./parts.tsx";

const size = (value: number): string => bytes(value < 0 ? null : value);
const dirColumns: readonly Column<NonNullable<BrokerRow["logDirs"]>[number]>[] = [
  { title: "Path", wraps: true, cell: ({ path }) => <code>{visible(path)}</code> },
  {
    title: "Disk used",
    width: 112,
    cell: ({ hasFailed, usableBytes, totalBytes }) =>
      hasFailed ? <Badge tone="bad">Failed</Badge> : <DiskBar usable={usableBytes} total={totalBytes} />,
  },
  { title: "Free", width: 80, isNumber: true, cell: ({ usableBytes }) => size(usableBytes) },
  { title: "Size", width: 80, isNumber: true, cell: ({ totalBytes }) => size(totalBytes) },
];

export function BrokerPage(): ReactNode {
  const [name] = useParameter("name");
  const polled = useOverview();
  const broker = polled.data?.data.brokers.find(({ id }) => `${id}` === name);
  return (
    <Page
      title={`Broker ${name}`}
      parent={{ page: "brokers", title: "Brokers" }}
      status={broker && <StateBadges broker={broker} />}
      actions={
        broker && (
          <>
            <Button onClick={() => navigate("rebalance", { drain: broker.id })}>Drain</Button>
            <BrokerButtons id={broker.id} />
          </>
        )
      }
    >
      <Loaded from={polled}>
        {(overview) => {
          if (broker) return <Broker broker={broker} overview={overview} />;
          if (overview.clusterId === null) return <Troubles troubles={overview.troubles} />;
          return <Empty icon="brokers" title="The cluster has no such broker" />;
        }}
      </Loaded>
    </Page>
  );
}

function Broker({ broker, overview }: { broker: BrokerRow; overview: Overview }): ReactNode {
  const { id, address, rack, reason, load, loadAgeMs, outOfSync } = broker;
  const { quorum, problems } = overview;
  const figure = (label: string, text: string, note?: string): ReactNode => (
    <Figure label={label} note={note}>
      <Measured broker={broker}>{text}</Measured>
    </Figure>
  );
  const member = typeof quorum === "string" ? undefined : quorum.members.find((one) => one.id === id);
  return (
    <>
      {reason !== null && (
        <Notice tone="bad" title="The console cannot reach this broker:">
          <Text>{reason}</Text>. {loadAgeMs !== null && `Its load was measured ${duration(loadAgeMs)} ago.`}
        </Notice>
      )}
      <Figures>
        <Figure label="Leaders">{count(broker.leaders)}</Figure>
        <Figure
          label="Replicas"
          tone={outOfSync ? "warning" : undefined}
          note={outOfSync ? `${count(outOfSync)} out of sync` : undefined}
        >
          {count(broker.replicas)}
        </Figure>
        {figure("Bytes in", byteRate(load?.inBytesPerSecond))}
        {figure("Bytes out", byteRate(load?.outBytesPerSecond))}
        {figure("CPU", percent(load?.cpuPercent), "of one core")}
        {figure("Memory", bytes(load?.memoryBytes), "resident")}
        {figure("Longest stall", duration(load?.stallMs), "in the last minute")}
      </Figures>
      <Moves />
      <MissingMetrics problem={load === null && reason === null ? problems.metrics : null} />
      <div className="columns level">
        <Card title="Node">
          <Facts
            facts={{
              Address: <Text>{address ?? "–"}</Text>,
              Rack: <Text>{rack ?? "–"}</Text>,
              Quorum: member ? roles[member.role] : "–",
            }}
          />
        </Card>
        <Card title="Log directories" isFlush>
          <Table
            label="Log directories"
            columns={dirColumns}
            rows={broker.logDirs ?? []}
            keyOf={({ path }) => path}
            empty={
              <p className="card-body muted">
                <Text>{problems.disks?.message ?? "The broker has not described them."}</Text>
              </p>
            }
          />
        </Card>
      </div>
      {reason === null && <Settings type="broker" name={`${id}`} />}
    </>
  );
}
