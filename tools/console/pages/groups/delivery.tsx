// The parts of the Group page about waiting, delayed, held, failed and deleted records.
import type { ReactNode } from "react";
import type { LagRow, ShareDelivery } from "../../server/topics/client-types.ts";
import { count, counted } from "../ui/amounts.ts";
import { Figure, Figures, Notice } from "../ui/layout.tsx";
import { type Column, numberColumn } from "../ui/table.tsx";
import type { PolledLetters } from "./dead-letters.tsx";

/**
 * Unsent letters are a lower bound, because the broker's count lacks those of older workers and those from
 * before a reset. While some letters are unknown, a zero proves nothing.
 */
function failedText(failed: number | null, unsent: number, { data }: PolledLetters): string {
  if (unsent > (failed ?? 0)) return `≥ ${count(unsent)}`;
  const isKnown = data?.data.counts.every((one) => one.problem === null && !one.isPartial);
  return count(failed === 0 && !isKnown ? null : failed);
}

export function DeliveryFigures(props: ShareDelivery & { letters: PolledLetters }): ReactNode {
  const { waiting, delayed, held, failed, letters } = props;
  const unsent = letters.data?.data.counts.reduce((sum, one) => sum + (one.count ?? 0), 0) ?? 0;
  const figure = (label: string, value: number | null, note: string, text = count(value)): ReactNode => (
    <Figure label={label} note={value === null ? "not reported" : note}>
      {text}
    </Figure>
  );
  return (
    <Figures>
      {figure("Waiting", waiting, "for a worker")}
      {figure("Delayed", delayed, "for a retry, or postponed")}
      {figure("Held", held, "by workers now")}
      {figure("Failed", unsent || failed, "rejected or out of attempts", failedText(failed, unsent, letters))}
    </Figures>
  );
}

export function deliveryColumns(letters: PolledLetters): Column<LagRow>[] {
  const unsent = ({ topic, partition }: LagRow): number =>
    letters.data?.data.byOrigin[`${topic} ${partition}`] ?? 0;
  return [
    { ...numberColumn("Waiting", ({ delivery }) => delivery?.waiting), isMinor: true },
    { ...numberColumn("Delayed", ({ delivery }) => delivery?.delayed), width: 90, isMinor: true },
    { ...numberColumn("Held", ({ delivery }) => delivery?.held), width: 80, isMinorOnPhones: true },
    {
      ...numberColumn("Failed", (row) => Math.max(row.delivery?.failed ?? 0, unsent(row))),
      cell: (row) => failedText(row.delivery?.failed ?? null, unsent(row), letters),
      width: 90,
      isMinorOnPhones: true,
    },
  ];
}

/** It adds up the partitions, because the group's total is unknown as soon as one of them is. */
export function DeletedJobs({ partitions }: { partitions: readonly LagRow[] }): ReactNode {
  const losing = partitions.filter(({ delivery }) => delivery?.deleted);
  if (losing.length === 0) return null;
  const sum = losing.reduce((total, { delivery }) => total + delivery!.deleted!, 0);
  const topics = [...new Set(losing.map(({ topic }) => topic))].join(", ");
  return (
    <Notice
      tone="warning"
      title={`${counted(sum, "unfinished job was", "unfinished jobs were")} deleted.`}
      text={`Raise retention.ms of ${topics}, or add workers.`}
    />
  );
}
