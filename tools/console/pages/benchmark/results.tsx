// The charts and the table of a benchmark, and how it was measured.
import type { ReactNode } from "react";
import type { Measured, Setup } from "../../server/benchmark/result.ts";
import { byteRate, bytes, count, counted, duration, moment } from "../ui/amounts.ts";
import { Chart } from "../ui/chart.tsx";
import { Badge, Card, Facts } from "../ui/layout.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";

const lineOf = ({ system, flush }: Measured): string => `${system}, flush ${flush}`;

function figure(title: string, cell: (row: Measured) => string, isMinor = false): Column<Measured> {
  return { title, cell, isMinor, isNumber: true, width: 112 };
}

const columns: readonly Column<Measured>[] = [
  {
    title: "System",
    wraps: true,
    cell: (row) => (
      <>
        <Text>{lineOf(row)}</Text>{" "}
        {row.failed !== null && (
          <>
            <Badge tone="bad">Failed</Badge> <Text>{row.failed}</Text>
          </>
        )}
      </>
    ),
  },
  figure("Partitions", (row) => count(row.partitions)),
  figure("Throughput", (row) => byteRate(row.bytesPerSecond)),
  figure("Records/s", (row) => count(row.recordsPerSecond), true),
  figure("Median", (row) => duration(row.p50Ms), true),
  figure("p99", (row) => duration(row.p99Ms)),
  figure("Broker CPU", ({ cpuPercent }) => (cpuPercent === null ? "–" : `${count(cpuPercent)}%`), true),
];

interface ResultsProps {
  readonly measured: readonly Measured[];
  /** Partition counts that belong on the axis although they have no figures yet. */
  readonly planned?: readonly number[];
  readonly setup: Setup | null;
}

export function Results({ measured, planned = [], setup }: ResultsProps): ReactNode {
  const x = [...new Set([...planned, ...measured.map((one) => one.partitions)])].sort((a, b) => a - b);
  const lines = [...new Set(measured.map(lineOf))];
  const seriesOf = (key: "bytesPerSecond" | "p50Ms" | "p99Ms", label: string) =>
    (lines.length > 0 ? lines : [""]).map((line) => ({
      label: lines.length > 1 ? `${line}: ${label}` : label,
      values: x.map(
        (at) => measured.find((one) => one.partitions === at && lineOf(one) === line)?.[key] ?? null,
      ),
    }));
  const latencies = [...seriesOf("p99Ms", "p99"), ...(lines.length > 1 ? [] : seriesOf("p50Ms", "Median"))];
  const shared = { x, categories: "Partitions", height: 220 };
  return (
    <>
      <div className="columns">
        <Card title="Throughput" note="acknowledged values, by partition count">
          <Chart
            {...shared}
            label="Throughput by partition count"
            series={seriesOf("bytesPerSecond", "Throughput")}
            format={byteRate}
          />
        </Card>
        <Card title="Latency" note="of a produce request under that load">
          <Chart {...shared} label="Latency by partition count" series={latencies} format={duration} />
        </Card>
      </div>
      {measured.length > 0 && (
        <Card isFlush>
          <Table
            label="Measurements"
            columns={columns}
            rows={measured}
            keyOf={(row) => `${row.partitions} ${lineOf(row)}`}
          />
        </Card>
      )}
      {setup && <HowMeasured setup={setup} />}
    </>
  );
}

function HowMeasured({ setup }: { setup: Setup }): ReactNode {
  const { load, machine, pairs } = setup;
  const pace =
    load.recordsPerSecond === null ? "at full speed" : `at ${count(load.recordsPerSecond)} records/s`;
  const runs = pairs === 1 ? "One run" : `Median of ${pairs} runs`;
  const texts = {
    Load: `${counted(load.producers, "producer")} ${pace}, ${counted(load.consumers, "consumer")}`,
    Records: `${bytes(load.recordBytes)} each, ${count(load.recordsPerBatch)} per batch, codec ${load.codec}`,
    Replication: `${counted(load.replicas, "replica")}, acks=${load.acks === -1 ? "all" : load.acks}`,
    "Each point": `${runs} of ${duration(load.measureMs)}`,
    Machine: `${counted(machine.cores, "core")} (${machine.cpu}), ${count(machine.memoryGiB)} GiB`,
    Started: `${moment(Date.parse(setup.date))}, with Ottla ${setup.ottla}`,
    Command: setup.command,
  };
  const facts = Object.entries(texts).map(([label, text]) => [label, <Text key={label}>{text}</Text>]);
  return (
    <Card title="How it was measured">
      <Facts facts={Object.fromEntries(facts)} />
    </Card>
  );
}
