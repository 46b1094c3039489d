// The parts of the Group page about waiting, delayed, held, failed and deleted records.
import type { ReactNode } from "react";
import { redriveCommand } from "../../commands/groups.ts";
import type { LagRow, LetterCount, ShareDelivery } from "../../server/topics/client-types.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { count, counted } from "../ui/amounts.ts";
import { Command } from "../ui/command.tsx";
import { Card, Figure, Figures, Notice } from "../ui/layout.tsx";
import { TopicLink } from "../ui/links.tsx";
import { type Column, numberColumn } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";

export function DeliveryFigures({ waiting, delayed, held, failed }: ShareDelivery): ReactNode {
  const figure = (label: string, value: number | null, note: string): ReactNode => (
    <Figure label={label} note={value === null ? "not reported" : note}>
      {count(value)}
    </Figure>
  );
  return (
    <Figures>
      {figure("Waiting", waiting, "for a worker")}
      {figure("Delayed", delayed, "for a retry, or postponed")}
      {figure("Held", held, "by workers now")}
      {figure("Failed", failed, "rejected or out of attempts")}
    </Figures>
  );
}

export const deliveryColumns: Column<LagRow>[] = [
  { ...numberColumn("Waiting", ({ delivery }) => delivery?.waiting), isMinor: true },
  { ...numberColumn("Delayed", ({ delivery }) => delivery?.delayed), width: 90, isMinor: true },
  { ...numberColumn("Held", ({ delivery }) => delivery?.held), width: 80, isMinorOnPhones: true },
  { ...numberColumn("Failed", ({ delivery }) => delivery?.failed), width: 90, isMinorOnPhones: true },
];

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

function amountOf({ count: letters, isPartial, problem }: LetterCount): string {
  if (problem !== null) return `unknown (${problem})`;
  return `${isPartial ? "at least " : ""}${count(letters)} not sent back`;
}

export function DeadLetters({ group }: { group: string }): ReactNode {
  const { data, error } = usePolled(["dead letters", group], () =>
    api.read.groups["dead-letters"].$post({ json: { group } }),
  );
  const problem = error ?? data?.problem;
  if (problem)
    return <Notice tone="warning" title="Dead letters cannot be counted." text={problem.message} />;
  if (!data?.data.length) return null;
  return (
    <Card title="Dead letters">
      {data.data.map((one) => (
        <p key={one.topic}>
          <TopicLink name={one.topic} />: <Text>{amountOf(one)}</Text>
        </p>
      ))}
      {data.data.some((one) => one.count) && <Command command={redriveCommand(group)} />}
    </Card>
  );
}
