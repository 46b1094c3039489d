// core: the phases of one failover, according to the timelines of the other brokers.
//
//   notice       until the controller fences the broker, or until a node stands for election
//   elect        until a new controller is active; 0 if the broker was not the controller
//   publish      until the leader of the partition knows of the change
//   firstWrite   until a producer gets an acknowledgement again
//
// A controller that is stopped gracefully moves the leadership itself before it ends. Then the time until the
// new leader knows of it counts as notice, and there is no election.
//
// All times are by the clock of this process. TimelineReader converts them.
import type { NodeEvent } from "./events.ts";

export const failoverPhases = ["notice", "elect", "publish", "firstWrite"] as const;
export type PhaseName = (typeof failoverPhases)[number];

/** In ms; null if the timelines do not show the phase. */
export type Phases = Readonly<Record<PhaseName, number | null>>;

/** Ms after the broker was stopped; null if not seen. */
export interface Marks {
  /** First event that shows the broker's absence, for example a lost connection or a missing heartbeat. */
  readonly firstSign: number | null;
  /** A node started a pre-vote or stood for election. */
  readonly candidate: number | null;
  /** The new controller became active; null if the broker was not the controller. */
  readonly elected: number | null;
  /** The controller fenced the broker, or the broker announced its shutdown. */
  readonly givenUp: number | null;
  /** The new leader knows that it leads, or the leader knows that the follower is out of the ISR. */
  readonly published: number | null;
  readonly firstWrite: number | null;
}

export interface FailedBroker {
  readonly victim: number;
  /** Unix ms. */
  readonly wallMs: number;
  readonly wasController: boolean;
  readonly wasLeader: boolean;
  readonly topic: string;
  readonly partition: number;
}

/** Timestamps are whole milliseconds and are taken shortly before or after the event. */
const slackMs = 2;

const signs = new Set([
  "session-connection-lost",
  "peer-connection-lost",
  "heartbeat-missed",
  "session-lost",
]);
const electionKinds = new Set(["pre-candidate", "candidate"]);
const fencingKinds = new Set(["session-expired", "shutting-down", "fenced"]);

export function marksOf(failed: FailedBroker, all: readonly NodeEvent[]): Marks {
  const events = all
    .filter(({ node, wallMs }) => node !== failed.victim && wallMs >= failed.wallMs - slackMs)
    .sort((a, b) => a.wallMs - b.wallMs);
  const first = (isIt: (event: NodeEvent) => boolean): number | null => {
    const found = events.find(isIt);
    return found === undefined ? null : Math.max(0, found.wallMs - failed.wallMs);
  };
  const ofVictim = ({ detail }: NodeEvent): boolean =>
    [detail.broker, detail.peer, detail.controller].includes(failed.victim);
  const ofPartition = ({ detail }: NodeEvent): boolean =>
    detail.topic === failed.topic && detail.partition === failed.partition;
  const newLeader = events.find((event) => event.kind === "became-leader" && ofPartition(event));
  const isPublished = (event: NodeEvent): boolean =>
    failed.wasLeader
      ? event === newLeader
      : event.kind === "in-sync-shrunk" && ofPartition(event) && has(event.detail.left, failed.victim);
  const isWrite = (event: NodeEvent): boolean =>
    event.kind === "first-acknowledged-write" &&
    ofPartition(event) &&
    event.detail.epoch === newLeader?.detail.epoch;
  return {
    firstSign: first((event) => signs.has(event.kind) && ofVictim(event)),
    candidate: first(({ kind }) => electionKinds.has(kind)),
    elected: failed.wasController ? first(({ kind }) => kind === "controller-active") : null,
    givenUp: first((event) => fencingKinds.has(event.kind) && event.detail.broker === failed.victim),
    published: first(isPublished),
    firstWrite: failed.wasLeader ? first(isWrite) : null,
  };
}

/** `gapMs` is the writer's gap. It marks the end of the last phase if the leader did not change. */
export function phasesOf(failed: FailedBroker, marks: Marks, gapMs: number): Phases {
  const { published } = marks;
  const isHandedOver = published !== null && marks.elected !== null && published <= marks.elected;
  const noticed = isHandedOver ? published : failed.wasController ? marks.candidate : marks.givenUp;
  const elected = failed.wasController && !isHandedOver ? marks.elected : noticed;
  const wrote =
    marks.firstWrite ?? (failed.wasLeader || published === null ? null : Math.max(published, gapMs));
  return {
    notice: noticed,
    elect: between(noticed, elected),
    publish: between(elected ?? noticed, published),
    firstWrite: between(published, wrote),
  };
}

/** True if the events show all phases of the round. */
export function isComplete(failed: FailedBroker, marks: Marks): boolean {
  const { notice, elect, publish, firstWrite } = phasesOf(failed, marks, 0);
  return notice !== null && elect !== null && publish !== null && firstWrite !== null;
}

function between(from: number | null, to: number | null): number | null {
  return from === null || to === null ? null : Math.max(0, to - from);
}

function has(list: unknown, id: number): boolean {
  return Array.isArray(list) && list.includes(id);
}
