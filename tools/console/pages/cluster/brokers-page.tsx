// The list of brokers, moves in progress, the quorum, and the election of preferred leaders.
import type { ReactNode } from "react";
import { electLeadersCommand } from "../../commands/cluster.ts";
import type { BrokerRow, QuorumView } from "../../server/cluster/overview.ts";
import type { Overview } from "../../server/cluster/overview-watch.ts";
import { api, json } from "../api/client.ts";
import { ActionDialog, DialogButton } from "../ui/action.tsx";
import { byteRate, bytes, count, counted, duration } from "../ui/amounts.ts";
import { Button } from "../ui/controls.tsx";
import { Badge, Card, Empty, Figure, Figures, Page } from "../ui/layout.tsx";
import { BrokerChip } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table, textColumn } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { navigate } from "../ui/view.ts";
import { Moves } from "./moves.tsx";
import {
  BrokerLink,
  BrokersFigure,
  DiskBar,
  Measured,
  Missing,
  MissingMetrics,
  percent,
  roles,
  StateBadges,
  Troubles,
  useOverview,
} from "./parts.tsx";

function measured(
  title: string,
  key: keyof NonNullable<BrokerRow["load"]>,
  format: (value: number | null | undefined) => string,
  width: number,
): Column<BrokerRow> {
  return {
    title,
    width,
    isNumber: true,
    isMinor: key !== "cpuPercent",
    cell: (row) => <Measured broker={row}>{format(row.load?.[key])}</Measured>,
    sortBy: (row) => row.load?.[key] ?? null,
  };
}

function tally(title: string, key: "leaders" | "replicas"): Column<BrokerRow> {
  return { title, width: 84, isNumber: true, cell: (row) => count(row[key]), sortBy: (row) => row[key] };
}

function fullestDisk({ logDirs }: BrokerRow): ReactNode {
  if (logDirs?.some(({ hasFailed }) => hasFailed)) return <Badge tone="bad">Failed</Badge>;
  const [disk] = (logDirs ?? []).toSorted(
    (a, b) => a.usableBytes / a.totalBytes - b.usableBytes / b.totalBytes,
  );
  return disk ? <DiskBar usable={disk.usableBytes} total={disk.totalBytes} /> : "–";
}

function columnsFor(brokers: readonly BrokerRow[]): Column<BrokerRow>[] {
  const rack: Column<BrokerRow> = { ...textColumn("Rack", (row) => row.rack), isMinor: true };
  const load = [
    measured("In", "inBytesPerSecond", byteRate, 92),
    measured("Out", "outBytesPerSecond", byteRate, 92),
    measured("CPU", "cpuPercent", percent, 66),
    measured("Memory", "memoryBytes", bytes, 84),
    measured("Longest stall", "stallMs", duration, 112),
  ];
  return [
    { title: "Broker", cell: ({ id }) => <BrokerLink id={id} />, sortBy: ({ id }) => id },
    { title: "State", width: 156, cell: (row) => <StateBadges broker={row} />, sortBy: (row) => row.state },
    ...(brokers.some((one) => one.rack !== null) ? [rack] : []),
    tally("Leaders", "leaders"),
    tally("Replicas", "replicas"),
    ...(brokers.some((one) => one.load !== null) ? load : []),
    { title: "Disk used", width: 112, isMinor: true, cell: fullestDisk },
  ];
}

const memberColumns: readonly Column<QuorumView["members"][number]>[] = [
  { title: "Node", width: 90, cell: ({ id }) => <BrokerChip id={id} /> },
  { title: "Role", cell: ({ role }) => roles[role] },
  { title: "Metadata lag", width: 130, isMinor: true, isNumber: true, cell: ({ lag }) => count(lag) },
  {
    title: "Last contact",
    isMinor: true,
    width: 130,
    isNumber: true,
    cell: ({ silentMs: ms }) => (ms === null ? "–" : ms < 2_000 ? "just now" : `${duration(ms)} ago`),
  },
];

export function BrokersPage(): ReactNode {
  const polled = useOverview();
  const displaced = polled.data?.data.counts?.notPreferred;
  const actions = (
    <>
      <Button onClick={() => navigate("rebalance")}>Rebalance or drain</Button>
      <DialogButton dialog={<ElectDialog displaced={displaced} />}>Elect preferred leaders</DialogButton>
    </>
  );
  return (
    <Page title="Brokers" actions={actions}>
      <Loaded from={polled}>
        {(overview) => (
          <>
            <Troubles troubles={overview.troubles.filter(({ isInBanner }) => !isInBanner)} />
            <Figures>
              <BrokersFigure overview={overview} />
              <Figure label="Leaders to move back" note="to their preferred brokers">
                {count(displaced)}
              </Figure>
              <Figure label="Cluster id">
                <code>
                  <Text>{overview.clusterId ?? "–"}</Text>
                </code>
              </Figure>
            </Figures>
            <Moves />
            <Card isFlush>
              <Table
                label="Brokers"
                columns={columnsFor(overview.brokers)}
                rows={overview.brokers}
                keyOf={({ id }) => id}
                empty={<Empty icon="brokers" title="No broker has answered yet" />}
              />
            </Card>
            <MissingMetrics problem={overview.problems.metrics} />
            <Missing what="Disks are" problem={overview.problems.disks} />
            <Quorum overview={overview} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Quorum({ overview: { quorum, problems } }: { overview: Overview }): ReactNode {
  const known = typeof quorum === "string" ? null : quorum;
  return (
    <Card title="Controller quorum" note={known && `Term ${known.term}`} isFlush>
      <Table
        label="Controller quorum"
        columns={memberColumns}
        rows={known?.members ?? []}
        keyOf={(member) => known!.members.indexOf(member)}
        empty={
          <Empty title={quorum === "none" ? "No controller answers" : "The quorum is unknown"}>
            <Text>{problems.quorum?.message ?? "Only the active controller can describe it."}</Text>
          </Empty>
        }
      />
    </Card>
  );
}

async function electLeaders(): Promise<string> {
  const { elected, failed } = await json(api.cluster["elect-leaders"].$post({ json: {} }));
  if (elected + failed === 0) return "No partition needed an election.";
  const rest =
    failed === 0 ? "" : ` The preferred leader of ${counted(failed, "partition")} is not available.`;
  return `Moved the leadership of ${counted(elected, "partition")}.${rest}`;
}

function ElectDialog({ displaced }: { displaced: number | undefined }): ReactNode {
  return (
    <ActionDialog
      title="Elect preferred leaders"
      verb="Elect"
      run={electLeaders}
      command={electLeadersCommand}
    >
      <p>
        Leadership returns to the first replica of each partition, if that replica is in sync. No data is
        copied, and clients follow within moments.
      </p>
      {displaced !== undefined && <strong>Right now this would move {counted(displaced, "leader")}.</strong>}
    </ActionDialog>
  );
}
