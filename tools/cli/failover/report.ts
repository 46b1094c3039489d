// The report of a run of failovers: its types, which are also the JSON of --json, distributions, and
// lines for the terminal.
import { failoverPhases, type Marks, type PhaseName, type Phases } from "../../operations/timeline/phases.ts";
import type { Verification } from "./verify-records.ts";

export const phaseTitles: Readonly<Record<PhaseName | "gap", string>> = {
  notice: "notice",
  elect: "elect",
  publish: "publish",
  firstWrite: "first write",
  gap: "whole gap of the writer",
};

export function distributionsOf(
  all: readonly Round[],
): Readonly<Record<PhaseName | "gap", TimeSummary | null>> {
  const rounds = all.filter((round) => "phases" in round);
  const of = (name: PhaseName) => distributionOf(rounds.map(({ phases }) => phases[name]));
  return {
    notice: of("notice"),
    elect: of("elect"),
    publish: of("publish"),
    firstWrite: of("firstWrite"),
    gap: distributionOf(rounds.map(({ gapMs }) => gapMs)),
  };
}

export const tableHead = ["ms", "rounds", "min", "median", "p90", "worst"];

export function tableRows({ distributions, rounds }: FailoverReport<Round>): Row[] {
  const phases = rounds.some((round) => "phases" in round) ? [...failoverPhases, "gap" as const] : [];
  const delays = rounds.flatMap(({ delay }) => delay ?? []);
  const slow = rounds.filter((round) => "calmAfterMs" in round);
  const further: Record<string, (number | null)[]> = {
    "send to consumer, calm": delays.map(({ calmMs }) => calmMs),
    "send to consumer, median": delays.map(({ medianMs }) => medianMs),
    "send to consumer, longest": delays.map(({ longestMs }) => longestMs),
    "until set aside": slow.map(({ setAsideMs }) => setAsideMs),
    "until calm again": slow.map(({ calmAfterMs }) => calmAfterMs),
  };
  return [
    ...phases.map((name) => rowOf(phaseTitles[name], distributions[name])),
    ...Object.entries(further)
      .filter(([, values]) => values.length > 0)
      .map(([title, values]) => rowOf(title, distributionOf(values))),
  ];
}

type Row = (string | number | null)[];

function rowOf(title: string, found: TimeSummary | null): Row {
  if (found === null) return [title, 0, null, null, null, null];
  const { count, min, median, p90, worst } = found;
  return [title, count, ...[min, median, p90, worst].map(Math.round)];
}

export function delayLine({ calmMs, medianMs, longestMs, undelivered }: Delay): string {
  const [calm, median, longest] = [calmMs, medianMs, longestMs].map(Math.round);
  const line = `  send to consumer: median ${median} ms, longest ${longest} ms (calm: median ${calm} ms)`;
  return undelivered === 0 ? line : `${line}; ${undelivered} records NEVER ARRIVED`;
}

function slowLine({
  number,
  victim,
  wasController,
  setAsideMs,
  calmAfterMs,
  slowMs,
  healedMs,
}: SlowRound): string {
  const after = (what: string, ms: number | null): string =>
    ms === null ? `not ${what} within ${Math.round(slowMs / 1_000)} s` : `${what} after ${Math.round(ms)} ms`;
  return (
    `round ${number}: broker ${victim} (leader${wasController ? " and controller" : ""}): ` +
    `${after("set aside", setAsideMs)}, ${after("calm again", calmAfterMs)}; ` +
    after("fully recovered", healedMs)
  );
}

export function roundLine(round: Round): string {
  if ("consumerPid" in round)
    return `round ${round.number}: one of two consumers (pid ${round.consumerPid}) killed`;
  if ("calmAfterMs" in round) return slowLine(round);
  const { number, victim, wasController, wasLeader, gapMs, phases, healedMs } = round;
  const roles = [wasLeader ? "leader" : "follower", ...(wasController ? ["controller"] : [])].join(" and ");
  const parts = failoverPhases.map((name) => {
    const ms = phases[name];
    return `${phaseTitles[name]} ${ms === null ? "?" : Math.round(ms)}`;
  });
  return (
    `round ${number}: broker ${victim} (${roles}): gap ${Math.round(gapMs)} ms: ${parts.join(" + ")}; ` +
    `fully recovered after ${Math.round(healedMs)} ms`
  );
}

export function verdictLine({ verdicts, held }: FailoverReport<Round>): string {
  const sum = (of: (verdict: TopicVerdict) => number): number =>
    verdicts.reduce((total, verdict) => total + of(verdict), 0);
  const acknowledged = sum((one) => one.acknowledged);
  const read = sum((one) => one.read);
  const counted =
    `${acknowledged} records acknowledged, ${read} read back: ${sum((one) => one.missing.length)} missing, ` +
    `${sum((one) => one.duplicated.length)} twice, ${sum((one) => one.outOfOrder.length)} out of order, ` +
    `${sum((one) => one.foreign.length)} never sent`;
  return held ? counted : `NOT HELD: ${counted}`;
}

export interface TimeSummary {
  readonly count: number;
  readonly min: number;
  readonly median: number;
  readonly p90: number;
  readonly worst: number;
}

/** Quantiles by nearest rank, because there are few values. Null if there is no value. */
export function distributionOf(values: readonly (number | null)[]): TimeSummary | null {
  const known = values.filter((value) => value !== null).sort((a, b) => a - b);
  if (known.length === 0) return null;
  const at = (share: number): number => known[Math.max(0, Math.ceil(share * known.length) - 1)]!;
  const middle = known.length / 2;
  const median =
    known.length % 2 === 1 ? known[Math.floor(middle)]! : (known[middle - 1]! + known[middle]!) / 2;
  return { count: known.length, min: known[0]!, median, p90: at(0.9), worst: known.at(-1)! };
}

export type FailureKind = "kill" | "pause" | "isolate" | "stop" | SlowKind;
export type SlowKind = "slow" | "slow-disk";

export function isSlowKind(kind: FailureKind): kind is SlowKind {
  return kind === "slow" || kind === "slow-disk";
}

/** The time from `send` to a member of a consumer group, both with default settings. */
export interface Delay {
  /** The median just before the failure. */
  readonly calmMs: number;
  /** Of the records that were sent during the failure. */
  readonly medianMs: number;
  readonly longestMs: number;
  readonly records: number;
  readonly undelivered: number;
}

/** All rounds of a run have the same type. */
export type Round = FailoverRound | SlowRound | ConsumerRound;

export interface SlowRound {
  readonly number: number;
  readonly strike: SlowKind;
  readonly victim: number;
  readonly wasController: boolean;
  readonly delay: Delay;
  /** How long the broker was slow. The next two are null if they did not happen in that time. */
  readonly slowMs: number;
  readonly setAsideMs: number | null;
  readonly calmAfterMs: number | null;
  /** Time from its return to full speed until it was in sync and a leader again. */
  readonly healedMs: number;
}

export interface ConsumerRound {
  readonly number: number;
  readonly strike: "kill";
  readonly consumerPid: number;
  readonly delay: Delay;
}

export interface FailoverRound {
  readonly number: number;
  readonly strike: FailureKind;
  readonly victim: number;
  readonly wasController: boolean;
  readonly wasLeader: boolean;
  /** The writer's longest time without an acknowledgement. */
  readonly gapMs: number;
  readonly phases: Phases;
  readonly marks: Marks;
  /** Absent if the login lacks the rights to measure it, or a pod of 0.5 has measured the round. */
  readonly delay?: Delay | undefined;
  /** Time from the broker's restart until all ISRs were complete again. */
  readonly healedMs: number;
}

export interface TopicVerdict extends Omit<Verification, "unacknowledgedPresent"> {
  readonly topic: string;
  readonly acknowledged: number;
}

export interface FailoverReport<R extends Round = FailoverRound> {
  readonly target: string;
  readonly kill: string;
  readonly strike: FailureKind;
  /** Records per second besides those of the steady writer. */
  readonly backgroundRate: number;
  readonly rounds: readonly R[];
  /** In ms; null if no round measured the phase. */
  readonly distributions: Readonly<Record<PhaseName | "gap", TimeSummary | null>>;
  readonly verdicts: readonly TopicVerdict[];
  /** Every acknowledged record is there once and in order, and there are no other records. */
  readonly held: boolean;
}
