// Incidents, each with a sentence, a bar of its four phases, and how the broker came back.
import type { ReactNode } from "react";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { Badge, Card, Empty } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { href } from "../ui/view.ts";
import "./failover.css";
import type { Incident } from "../../server/failover/incidents.ts";
import type { Folded } from "../../server/failover/timelines.ts";
import { clock, count, counted, duration, moment, zone } from "../ui/amounts.ts";
import { Text } from "../ui/text.tsx";

const causes = {
  killed: "was killed",
  paused: "was paused",
  died: "died",
  silent: "stopped responding",
  shutdown: "shut down",
  restarted: "restarted",
  fenced: "was fenced",
  moved: "handed over as controller",
} as const;

export const phaseTitles = [
  ["notice", "Notice"],
  ["elect", "Elect"],
  ["publish", "Publish"],
  ["firstWrite", "First write"],
] as const;

export const keyOf = ({ node, startMs }: Incident): string => `${node}-${startMs}`;

/** A window in which the failover fills most of the axis. */
export function zoomOf(incident: Incident): { incident: string; from: number; span: number } {
  const { startMs, endMs, waitMs } = incident;
  const lengthMs = Math.min(3_600_000, Math.max(endMs - startMs, waitMs ?? 0) || 2_000);
  const marginMs = Math.round(Math.max(40, lengthMs / 6));
  const span = Math.round(lengthMs + 2 * marginMs);
  return { incident: keyOf(incident), from: startMs - marginMs, span };
}

export const zoomLink = (incident: Incident): string => href("failover", zoomOf(incident));

export function titleOf({ node, cause, moved, newController, hasGaps }: Incident): string {
  if (cause === "moved") return `The controller moved from node ${node} to node ${newController}`;
  const effect = moved ? `: ${hasGaps ? "at least " : ""}${counted(moved, "partition")} moved` : "";
  return `Broker ${node} ${causes[cause]}${effect}`;
}

function factsOf(incident: Incident): string {
  const { cause, startMs, wasController, newController, moved, offline, phases, waitMs, backMs, caughtUpMs } =
    incident;
  if (cause === "moved") return "No failure was seen.";
  const facts = [
    wasController &&
      (newController === null ? "It was the controller." : `Node ${newController} became controller.`),
    moved === 0 && offline === 0 && !incident.hasGaps && "It led no partition.",
    incident.lackedMajority
      ? "The controllers had no majority, which held up the failover."
      : phases === null && "No failover was seen.",
    waitMs !== null && `The producer waited ${duration(waitMs)}.`,
    backMs !== null && `Back after ${duration(backMs - startMs)}`,
  ].filter(Boolean);
  const catchUpMs = (caughtUpMs ?? 0) - (backMs ?? 0);
  const end = catchUpMs > 0 ? `, in sync ${duration(catchUpMs)} later.` : ".";
  return facts.join(" ") + (backMs === null ? "" : end);
}

function Status({ incident, isLatest }: { incident: Incident; isLatest: boolean }): ReactNode {
  const { cause, backMs, caughtUpMs, behind, hasGaps } = incident;
  if (cause === "moved") return null;
  if (backMs === null) return <Badge tone="bad">Not back</Badge>;
  if (caughtUpMs !== null) return <Badge tone="good">Recovered</Badge>;
  if (hasGaps || !isLatest) return <Badge>Back</Badge>;
  return <Badge tone="warning">Catching up: {count(behind)} left</Badge>;
}

function PhaseBar({ incident: { phases, isStartExact } }: { incident: Incident }): ReactNode {
  if (phases === null) return null;
  return (
    <div className="phases">
      <div className="phase-bar" aria-hidden="true">
        {phaseTitles.map(
          ([name]) =>
            phases[name] !== 0 && (
              <i
                key={name}
                className={phases[name] === null ? "unknown" : `phase-${name}`}
                style={{ flexGrow: phases[name] ?? 0.001 }}
              />
            ),
        )}
      </div>
      <dl>
        {phaseTitles.map(([name, title]) => (
          <div key={name} className={`phase-${name}`}>
            <dt>{title}</dt>
            <dd title={phases[name] === null ? "This phase could not be measured." : undefined}>
              {name === "notice" && phases.notice !== null && !isStartExact && "≥ "}
              {phases[name] === null ? "?" : duration(phases[name])}
            </dd>
          </div>
        ))}
      </dl>
    </div>
  );
}

interface ListProps {
  readonly incidents: readonly Incident[];
  /** The key of the incident that the lanes show. */
  readonly selected?: string;
}

export function IncidentList({ incidents, selected }: ListProps): ReactNode {
  return (
    <ol className="incidents" aria-label="Incidents">
      {incidents.map((one) => (
        <li key={keyOf(one) + one.cause} aria-current={keyOf(one) === selected || undefined}>
          <time className="muted" title={moment(one.startMs)}>
            {clock(one.startMs)} <small>{zone(one.startMs)}</small>
          </time>
          <div className="incident-text">
            <div className="row">
              <a href={zoomLink(one)} title="Zoom to this incident" onClick={() => scrollTo(0, 0)}>
                {titleOf(one)}
              </a>
              <Status incident={one} isLatest={incidents.find(({ node }) => node === one.node) === one} />
              {one.offline > 0 && <Badge tone="bad">{counted(one.offline, "partition")} went offline</Badge>}
              {one.unclean > 0 && <Badge tone="bad">{counted(one.unclean, "unclean election")}</Badge>}
              {one.hasGaps && <Badge tone="warning">Events were dropped</Badge>}
            </div>
            <p className="muted">{factsOf(one)}</p>
          </div>
          <PhaseBar incident={one} />
        </li>
      ))}
    </ol>
  );
}

/** Why there is nothing to show, if no timeline could be read. */
export function NoTimelines({ unread }: Pick<Folded, "unread">): ReactNode {
  const refusal = unread.find(({ problem }) => problem.kind === "denied")?.problem;
  if (refusal !== undefined) {
    return (
      <Empty icon="access" title="The nodes refuse to show their timelines">
        <Text>{refusal.message}</Text>. Start the console with a login for their HTTP listeners.
      </Empty>
    );
  }
  const tried = unread.slice(0, 3).map(({ address }) => address);
  return (
    <Empty icon="failover" title="No timeline can be read">
      Incidents come from the HTTP listeners of Ottla's nodes. Set <code>ottla.http.listener</code> on each
      node, and give the console the addresses with <code className="flag">--http</code>. Apache Kafka has no
      timelines.{" "}
      {tried.length > 0 && (
        <Text>{`Tried: ${tried.join(", ")}${unread.length > 3 ? " and more" : ""}.`}</Text>
      )}
    </Empty>
  );
}

/** The latest incidents, for the overview. */
export function LatestIncidents(): ReactNode {
  const folded = usePolled(["incidents"], () => api.failover.incidents.$get(), { everyMs: 1_000 });
  return (
    <Card title="Latest incidents" isFlush actions={<a href={href("failover")}>Open the timeline</a>}>
      <Loaded from={folded}>
        {({ incidents, nodes, unread }) => {
          if (incidents.length > 0) return <IncidentList incidents={incidents.slice(0, 3)} />;
          if (nodes.length === 0) return <NoTimelines unread={unread} />;
          return (
            <Empty icon="good" title="No incidents">
              The nodes' timelines show no failure.
            </Empty>
          );
        }}
      </Loaded>
    </Card>
  );
}
