// A topic's partitions, and the dialog that deletes their records.
import { type ReactNode, useState } from "react";
import { deleteRecordsCommand } from "../../commands/topics.ts";
import type { PartitionLayout } from "../../server/cluster/cluster-state.ts";
import type { PartitionLog } from "../../server/topics/client-types.ts";
import type { TopicRow } from "../../server/topics/topic-state.ts";
import { api } from "../api/client.ts";
import { ActionDialog, DialogButton } from "../ui/action.tsx";
import { bytes, count, counted } from "../ui/amounts.ts";
import { Field, Input } from "../ui/controls.tsx";
import { Badge, Card, Notice } from "../ui/layout.tsx";
import { BrokerChip } from "../ui/links.tsx";
import { type Column, numberColumn, Table } from "../ui/table.tsx";
import { OwnerWarning, uploadLag } from "./cells.tsx";
import { Preview } from "./preview.tsx";
import { AddPartitions } from "./topic-dialogs.tsx";

interface PartitionsProps {
  readonly topic: TopicRow;
  readonly layout: readonly PartitionLayout[];
  readonly logs: readonly PartitionLog[] | undefined;
}

function inSync({ leader, isr, replicas, adding }: PartitionLayout): ReactNode {
  if (leader < 0) return <Badge tone="bad">Offline</Badge>;
  const text = `${isr.length} of ${replicas.length}`;
  if (adding && isr.length + adding.length === replicas.length) return <Badge tone="info">Moving</Badge>;
  return isr.length < replicas.length ? <Badge tone="warning">{text}</Badge> : text;
}

export function Partitions({ topic, layout, logs }: PartitionsProps): ReactNode {
  const recordsOf = ({ partition }: PartitionLayout): number | null => {
    const { start = null, end = null } = logs?.[partition] ?? {};
    return start === null || end === null ? null : end - start;
  };
  const sizeOf = ({ partition }: PartitionLayout) => logs?.[partition]?.sizeBytes;
  const tierOf = ({ partition }: PartitionLayout) => logs?.[partition]?.tier;
  const sizes: Column<PartitionLayout>[] = logs?.some(({ tier }) => tier)
    ? [
        numberColumn("Local", sizeOf, bytes),
        numberColumn("Remote", (row) => tierOf(row)?.remoteBytes, bytes),
        {
          ...numberColumn("Upload lag", (row) => tierOf(row)?.uploadLagBytes),
          cell: (row) => uploadLag(tierOf(row)),
          width: 132,
        },
      ]
    : [{ ...numberColumn("Records, at most", recordsOf), width: 132 }, numberColumn("Size", sizeOf, bytes)];
  const columns: Column<PartitionLayout>[] = [
    {
      title: "Partition",
      width: 84,
      cell: ({ partition }) => partition,
      sortBy: ({ partition }) => partition,
    },
    {
      title: "Leader",
      width: 76,
      cell: ({ leader }) => (leader < 0 ? "None" : <BrokerChip id={leader} />),
      sortBy: ({ leader }) => leader,
    },
    {
      title: "Replicas",
      minWidth: 110,
      cell: ({ replicas, isr }) =>
        replicas.map((id) => <BrokerChip key={id} id={id} isOut={!isr.includes(id)} />),
    },
    {
      title: "In sync",
      width: 100,
      cell: inSync,
      sortBy: ({ isr, leader }) => (leader < 0 ? -1 : isr.length),
    },
    { ...numberColumn("First offset", ({ partition }) => logs?.[partition]?.start), isMinor: true },
    numberColumn("End offset", ({ partition }) => logs?.[partition]?.end),
    ...sizes,
  ];
  const actions = (!topic.isInternal || topic.owner !== null) && (
    <>
      <DialogButton icon="plus" dialog={<AddPartitions topic={topic} />}>
        Add partitions
      </DialogButton>
      <DialogButton
        icon="trash"
        disabled={logs === undefined}
        dialog={<DeleteRecords topic={topic} logs={logs ?? []} />}
      >
        Delete records
      </DialogButton>
    </>
  );
  return (
    <Card isFlush title={counted(layout.length, "partition")} actions={actions}>
      <Table label="Partitions" columns={columns} rows={layout} keyOf={({ partition }) => partition} />
    </Card>
  );
}

function DeleteRecords(props: { topic: TopicRow; logs: readonly PartitionLog[] }): ReactNode {
  // The offsets are fixed when the dialog opens, so records that arrive later stay.
  const [{ topic, logs }] = useState(props);
  const { name, topicId } = topic;
  const [only, setOnly] = useState("");
  const [offset, setOffset] = useState("");
  const chosen = logs.filter(({ partition }) => only === "" || partition === +only);
  const limit = only === "" || offset === "" ? null : +offset;
  const isPastEnd = chosen.some(({ end }) => limit !== null && end !== null && limit > end);
  const unknown = chosen.filter(({ start, end }) => start === null || end === null).length;
  const rows = chosen.flatMap(({ partition, start, end }) =>
    start === null || end === null || isPastEnd || (limit ?? end) <= start
      ? []
      : [{ partition, start, before: limit ?? end }],
  );
  const total = rows.reduce((sum, { start, before }) => sum + before - start, 0);
  const run = async (): Promise<string> => {
    const partitions = rows.map(({ partition, before }) => ({ partition, before }));
    await api.topics["delete-records"].$post({ json: { name, topicId, partitions } });
    return `Deleted records in ${counted(rows.length, "partition")} of ${name}.`;
  };
  const commands = rows.map(({ partition, before }) => deleteRecordsCommand(name, partition, before));
  return (
    <ActionDialog
      title={`Delete records of ${name}`}
      verb="Delete"
      isDestructive
      isWide
      isReady={total > 0}
      command={total > 0 ? commands : null}
      run={run}
    >
      {topic.owner && <OwnerWarning owner={topic.owner} />}
      <div className="fields">
        <Field label="Partition">
          <Input
            type="number"
            min={0}
            max={logs.length - 1}
            placeholder="All"
            value={only}
            onChange={setOnly}
          />
        </Field>
        {only !== "" && (
          <Field label="First offset to keep">
            <Input type="number" min={0} placeholder="Keep none" value={offset} onChange={setOffset} />
          </Field>
        )}
      </div>
      {total > 0 ? (
        <Notice tone="warning" title={`This permanently deletes up to ${counted(total, "record")}.`}>
          Records written since this dialog opened are kept.
        </Notice>
      ) : (
        <Notice tone="info">
          {isPastEnd
            ? `The partition ends at offset ${count(chosen[0]!.end)}.`
            : "There is nothing to delete."}
        </Notice>
      )}
      {unknown > 0 && (
        <Notice tone="warning">Skipping {counted(unknown, "partition")} with unknown offsets.</Notice>
      )}
      <Preview
        titles={["Partition", "First offset now", "First offset after", "Records, at most"]}
        rows={rows.map(({ partition, start, before }) => [
          `${partition}`,
          count(start),
          count(before),
          count(before - start),
        ])}
      />
    </ActionDialog>
  );
}
