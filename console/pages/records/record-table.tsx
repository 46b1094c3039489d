// adapter: the list of records that a search and the live view share, and its download.
import { type ReactNode, useState } from "react";
import type { Offline } from "../../server/records/reading.ts";
import type { Row } from "../../server/records/rows.ts";
import { ApiError, api, asProblem } from "../api/client.ts";
import { bytes, moment, momentWidth } from "../ui/amounts.ts";
import { Button } from "../ui/controls.tsx";
import { Notice } from "../ui/layout.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { toast } from "../ui/toasts.tsx";
import { PartLine, save } from "./part.tsx";
import { RecordDetails } from "./record-details.tsx";

interface Listed {
  readonly topic: string;
  readonly topicId: string;
  readonly rows: readonly Row[];
}

const columns: Column<Row>[] = [
  { title: "Partition", width: 76, isNumber: true, cell: (row) => row.partition },
  { title: "Offset", width: 104, isNumber: true, cell: (row) => row.offset },
  {
    title: "Time",
    width: momentWidth,
    isMinor: true,
    cell: (row) => <span className="mono muted">{moment(row.timestamp < 0 ? null : row.timestamp)}</span>,
  },
  { title: "Key", width: 150, cell: (row) => <PartLine part={row.key} /> },
  { title: "Value", cell: (row) => <PartLine part={row.value} /> },
  { title: "Size", width: 84, isNumber: true, isMinor: true, cell: (row) => bytes(row.value?.size) },
];

export function RecordTable({ topic, topicId, rows, empty }: Listed & { empty: ReactNode }): ReactNode {
  return (
    <Table
      label="Records"
      columns={columns}
      rows={rows}
      keyOf={({ partition, offset }) => `${partition}:${offset}`}
      empty={empty}
      details={({ partition, offset }) => <RecordDetails place={{ topic, topicId, partition, offset }} />}
    />
  );
}

export function DownloadButton({ topic, topicId, rows }: Listed): ReactNode {
  const [isBusy, setIsBusy] = useState(false);
  const download = async (): Promise<void> => {
    setIsBusy(true);
    try {
      const places = rows.map(({ partition, offset }) => ({ partition, offset }));
      const file = await (await api.read.records.download.$post({ json: { topic, topicId, places } })).blob();
      // A download that fails midway ends with a line that says why. Such a file is not saved.
      const [, failure] = /\n(\{"problem":[^\n]*)\n$/.exec(await file.slice(-10_000).text()) ?? [];
      if (failure !== undefined) throw new ApiError(JSON.parse(failure).problem);
      save(file, `${topic}.jsonl`);
    } catch (error) {
      toast(asProblem(error));
    }
    setIsBusy(false);
  };
  return (
    <Button
      isSmall
      icon="download"
      title="The listed records, whole, as JSON lines for ottla produce --records"
      disabled={rows.length === 0}
      aria-busy={isBusy}
      onClick={() => void (isBusy || download())}
    >
      Download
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
    >
      <Text>{offline[0]!.reason}</Text>
    </Notice>
  );
}
