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
  rounds: readonly FailoverRound[],
): Readonly<Record<PhaseName | "gap", TimeSummary | null>> {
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

export function tableRows({ distributions }: FailoverReport): (string | number | null)[][] {
  return [...failoverPhases, "gap" as const].map((name) => {
    const found = distributions[name];
    if (found === null) return [phaseTitles[name], 0, null, null, null, null];
    const { count, min, median, p90, worst } = found;
    return [phaseTitles[name], count, ...[min, median, p90, worst].map(Math.round)];
  });
}

export function roundLine(round: FailoverRound): string {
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

export function verdictLine({ verdicts, held }: FailoverReport): string {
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

export type FailureKind = "kill" | "pause" | "isolate" | "stop";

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
  /** Time from the broker's restart until all ISRs were complete again. */
  readonly healedMs: number;
}

export interface TopicVerdict extends Omit<Verification, "unacknowledgedPresent"> {
  readonly topic: string;
  readonly acknowledged: number;
}

export interface FailoverReport {
  readonly target: string;
  readonly kill: string;
  readonly strike: FailureKind;
  /** Records per second besides those of the steady writer. */
  readonly backgroundRate: number;
  readonly rounds: readonly FailoverRound[];
  /** In ms; null if no round measured the phase. */
  readonly distributions: Readonly<Record<PhaseName | "gap", TimeSummary | null>>;
  readonly verdicts: readonly TopicVerdict[];
  /** Every acknowledged record is there once and in order, and there are no other records. */
  readonly held: boolean;
}
