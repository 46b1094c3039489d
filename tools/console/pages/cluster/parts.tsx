// What the overview and the brokers' pages share: their data, a broker's state, and the troubles.
import "./cluster.css";
import type { ReactNode } from "react";
import type { BrokerRow } from "../../server/cluster/overview.ts";
import type { Overview } from "../../server/cluster/overview-watch.ts";
import type { Trouble } from "../../server/cluster/troubles.ts";
import type { Problem } from "../../server/problem.ts";
import type { Reading } from "../../server/source.ts";
import { api } from "../api/client.ts";
import { type Polled, usePolled } from "../api/polling.ts";
import { duration } from "../ui/amounts.ts";
import { Icon } from "../ui/icon.tsx";
import { Badge, Figure, Notice } from "../ui/layout.tsx";
import { BrokerChip } from "../ui/links.tsx";
import { Text } from "../ui/text.tsx";
import { href } from "../ui/view.ts";

export function useOverview(): Polled<Reading<Overview>> {
  return usePolled(["cluster", "overview"], () => api.cluster.overview.$get(), { everyMs: 1_000 });
}

const states = {
  up: ["good", "Up"],
  aside: ["warning", "Set aside"],
  fenced: ["warning", "Fenced"],
  silent: ["bad", "No answer"],
  down: ["bad", "Down"],
} as const;

export const roles = { leader: "Active controller", voter: "Voter", observer: "Observer" } as const;

export function StateBadges({ broker }: { broker: BrokerRow }): ReactNode {
  const [tone, label] = states[broker.state === "up" && broker.isSetAside ? "aside" : broker.state];
  return (
    <>
      <Badge tone={tone}>{label}</Badge> {broker.isController && <Badge tone="info">Controller</Badge>}
    </>
  );
}

export function BrokerLink({ id }: { id: number }): ReactNode {
  return (
    <a className="broker-link" href={href("broker", { name: id })}>
      <span aria-hidden="true">
        <BrokerChip id={id} />
      </span>
      Broker {id}
    </a>
  );
}

export function percent(value: number | null | undefined): string {
  return typeof value === "number" ? `${Math.round(value)}%` : "–";
}

/** A figure from the broker's metrics. It is dimmed once they have stopped. */
export function Measured({ broker, children }: { broker: BrokerRow; children: string }): ReactNode {
  if (broker.loadAgeMs === null) return children;
  return (
    <span className="outdated" title={`Measured ${duration(broker.loadAgeMs)} ago`}>
      {children}
    </span>
  );
}

export function DiskBar({ usable, total }: { usable: number; total: number }): ReactNode {
  if (usable < 0 || total <= 0) return "–";
  const used = 100 * (1 - usable / total);
  return (
    <span className="disk">
      <span>
        <span style={{ width: `${used}%` }} />
      </span>
      {percent(used)}
    </span>
  );
}

export function Troubles({ troubles }: { troubles: readonly Trouble[] }): ReactNode {
  if (troubles.length === 0) return null;
  const worst = troubles.some(({ tone }) => tone === "bad") ? "bad" : "warning";
  return (
    <div className={`notice troubles ${worst}`} role="status">
      {troubles.map(({ tone, title, text, page, link }) => (
        <p key={title + text} className={tone}>
          <Icon name={tone} />
          <span>
            <strong>
              <Text>{title}</Text>
            </strong>{" "}
            <Text>{text}</Text> {page && <a href={href(page)}>Show {page}</a>}
            {link && <a href={href(link.page, { name: link.name, tab: link.tab })}>{link.label}</a>}
          </span>
        </p>
      ))}
    </div>
  );
}

export function Missing({ what, problem }: { what: string; problem: Problem | null }): ReactNode {
  if (problem === null) return null;
  return <Notice tone="info" title={`${what} not available.`} text={problem.message} />;
}

export function MissingMetrics({ problem }: { problem: Problem | null }): ReactNode {
  const advice = " Name the brokers' HTTP listeners with --http. Apache Kafka has none.";
  const message = `${problem?.message}${problem?.kind === "denied" ? "" : advice}`;
  return <Missing what="Traffic, CPU, memory and stalls are" problem={problem && { ...problem, message }} />;
}

export function BrokersFigure({ overview: { brokers, quorum } }: { overview: Overview }): ReactNode {
  const up = brokers.filter(({ state }) => state === "up").length;
  const controller = quorum === "none" ? "No controller" : "Controller unknown";
  return (
    <Figure
      label="Brokers up"
      tone={up < brokers.length || quorum === "none" ? "bad" : undefined}
      note={typeof quorum === "string" ? controller : `Controller: node ${quorum.leaderId}`}
    >
      {brokers.length === 0 ? "–" : `${up} of ${brokers.length}`}
    </Figure>
  );
}
