// The parts of the Group page about waiting, held and failed records.
import type { ReactNode } from "react";
import { redriveCommand } from "../../commands/groups.ts";
import type { LagRow, LetterCount, ShareDelivery } from "../../server/topics/client-types.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { count } from "../ui/amounts.ts";
import { Command } from "../ui/command.tsx";
import { Card, Figure, Figures, Notice } from "../ui/layout.tsx";
import { TopicLink } from "../ui/links.tsx";
import { type Column, numberColumn } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";

export function DeliveryFigures({ waiting, held, failed }: ShareDelivery): ReactNode {
  const figure = (label: string, value: number | null, note: string): ReactNode => (
    <Figure label={label} note={value === null ? "not reported" : note}>
      {count(value)}
    </Figure>
  );
  return (
    <Figures>
      {figure("Waiting", waiting, "for a worker")}
      {figure("Held", held, "by workers now")}
      {figure("Failed", failed, "rejected or out of attempts")}
    </Figures>
  );
}

export const deliveryColumns: Column<LagRow>[] = [
  { ...numberColumn("Waiting", ({ delivery }) => delivery?.waiting), isMinor: true },
  { ...numberColumn("Held", ({ delivery }) => delivery?.held), width: 80, isMinorOnPhones: true },
  { ...numberColumn("Failed", ({ delivery }) => delivery?.failed), width: 90, isMinorOnPhones: true },
];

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
