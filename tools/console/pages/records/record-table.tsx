// The list of records that a search and the live view share, and its download.
import { type ReactNode, useState } from "react";
import type { Offline } from "../../server/records/reading.ts";
import type { Selection } from "../../server/records/routes.ts";
import type { Row } from "../../server/records/rows.ts";
import { api, asProblem, jsonLines } from "../api/client.ts";
import { bytes, counted, moment, momentWidth } from "../ui/amounts.ts";
import { Button } from "../ui/controls.tsx";
import { Badge, Notice } from "../ui/layout.tsx";
import { ProblemNotice } from "../ui/loaded.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { toast } from "../ui/toasts.tsx";
import { ColumnsMenu, keyOf, useFieldColumns } from "./field-columns.tsx";
import { soughtIn } from "./marks.ts";
import { PartLine, save } from "./part.tsx";
import { RecordDetails } from "./record-details.tsx";

interface Listed {
  readonly selection: Selection;
  readonly topicId: string;
  readonly rows: readonly Row[];
}

const transactions = {
  aborted: <Badge tone="bad">Aborted</Badge>,
  open: <Badge tone="warning">Open</Badge>,
};

function columnsOf({ selection: { conditions }, rows }: Listed, fields: Column<Row>[]): Column<Row>[] {
  const sought = { key: soughtIn(conditions, "key"), value: soughtIn(conditions, "value") };
  const transaction: Column<Row> = {
    title: "Transaction",
    width: 104,
    cell: (row) => row.transaction && transactions[row.transaction],
  };
  return [
    { title: "Partition", width: 76, isNumber: true, isMinorOnPhones: true, cell: (row) => row.partition },
    { title: "Offset", width: 76, isNumber: true, isMinorOnPhones: true, cell: (row) => row.offset },
    ...(rows.some((row) => row.transaction) ? [transaction] : []),
    {
      title: "Time",
      width: momentWidth,
      isMinor: true,
      cell: (row) => <span className="mono muted">{moment(row.timestamp < 0 ? null : row.timestamp)}</span>,
    },
    { title: "Key", width: 140, cell: (row) => <PartLine part={row.key} sought={sought.key} room={16} /> },
    ...fields,
    {
      title: "Value",
      minWidth: 200,
      isMinor: fields.length > 0,
      cell: (row) => <PartLine part={row.value} sought={sought.value} room={fields.length > 0 ? 28 : 40} />,
    },
    { title: "Size", width: 84, isNumber: true, isMinor: true, cell: (row) => bytes(row.value?.size) },
  ];
}

export function RecordTable(props: Listed & { empty: ReactNode }): ReactNode {
  const { selection, topicId, rows, empty } = props;
  const { columns, onShown, problem, retry } = useFieldColumns(selection, topicId, rows);
  return (
    <>
      {problem && (
        <ProblemNotice problem={problem} actions={<Button onClick={retry}>Read the columns again</Button>} />
      )}
      <Table
        label="Records"
        columns={columnsOf(props, columns)}
        {...{ rows, keyOf, empty, onShown }}
        details={({ partition, offset, leaderEpoch }) => (
          <RecordDetails
            place={{ topic: selection.topic, topicId, partition, offset, leaderEpoch }}
            selection={selection}
          />
        )}
      />
    </>
  );
}

export function ListActions(listed: Listed): ReactNode {
  const isDecoded = ({ key, value }: Row): boolean =>
    [key, value].some((part) => part?.decoded && !("problem" in part.decoded));
  return (
    <>
      <ColumnsMenu rows={listed.rows} />
      <DownloadButton {...listed} isDecoded={false} />
      {listed.rows.some(isDecoded) && <DownloadButton {...listed} isDecoded />}
    </>
  );
}

/** Rejects if the download has failed midway. */
async function remarksOn(file: Blob): Promise<string> {
  let uncommitted = 0;
  let undecoded = 0;
  for await (const line of jsonLines<object>({ body: file.stream() })) {
    if ("transaction" in line) uncommitted++;
    if ("keyProblem" in line || "valueProblem" in line) undecoded++;
  }
  const remarks = [
    uncommitted > 0 && `Marked as aborted or open: ${counted(uncommitted, "record")}.`,
    undecoded > 0 && `Not decoded, with the reason in the file: ${counted(undecoded, "record")}.`,
  ];
  return remarks.filter(Boolean).join(" ");
}

function DownloadButton({ selection, topicId, rows, isDecoded }: Listed & { isDecoded: boolean }): ReactNode {
  const { topic, keyDecoder, valueDecoder } = selection;
  const purpose = isDecoded ? "with decoded keys and values" : "for ottla produce --records";
  const [isBusy, setIsBusy] = useState(false);
  const download = async (): Promise<void> => {
    setIsBusy(true);
    try {
      const places = rows.map(({ partition, offset, leaderEpoch }) => ({ partition, offset, leaderEpoch }));
      const json = { topic, topicId, places, ...(isDecoded && { isDecoded, keyDecoder, valueDecoder }) };
      const file = await (await api.read.records.download.$post({ json })).blob();
      const remarks = await remarksOn(file);
      save(file, `${topic}${isDecoded ? "-decoded" : ""}.jsonl`);
      if (remarks !== "") toast(`Saved. ${remarks}`);
    } catch (error) {
      toast(asProblem(error));
    }
    setIsBusy(false);
  };
  return (
    <Button
      isSmall
      icon="download"
      title={`The listed records, whole, as JSON lines ${purpose}`}
      disabled={rows.length === 0}
      aria-busy={isBusy}
      onClick={() => void (isBusy || download())}
    >
      {isDecoded ? "Download decoded" : "Download"}
    </Button>
  );
}

export function OfflineNotice({ offline, title }: { offline: readonly Offline[]; title: string }): ReactNode {
  if (offline.length === 0) return null;
  const numbers = offline.map(({ partition }) => partition).sort((a, b) => a - b);
  const more = numbers.length > 20 ? ` and ${numbers.length - 20} more` : "";
  return (
    <Notice
      tone="warning"
      title={`${title} partition${numbers.length > 1 ? "s" : ""} ${numbers.slice(0, 20).join(", ")}${more}.`}
      text={offline[0]!.reason}
    />
  );
}
