// test: loads cases.json. Its expected outputs are those of Kafka Streams 4.4, except where Ottla
// deliberately differs.
import { readFileSync } from "node:fs";

export interface CaseRecord {
  readonly topic: string;
  readonly key: unknown;
  readonly value: unknown;
  readonly ts: number;
}

export type CaseInput = CaseRecord | { readonly advanceMs: number } | { readonly restart: true };

export interface Case {
  readonly group: string;
  readonly name: string;
  readonly title: string;
  readonly inputs: readonly CaseInput[];
  readonly outputs: readonly CaseRecord[];
  readonly outputsPerInput?: readonly number[];
  /** All inputs are written before the first is processed. */
  readonly together?: boolean;
  /** When to commit, if not after each input. */
  readonly commit?: string;
  /** What to compare, if not all outputs. */
  readonly match?: string;
}

export const cases: readonly Case[] = JSON.parse(
  readFileSync(new URL("cases.json", import.meta.url), "utf8"),
);

/** The topics that a case writes to. */
export function outputTopics({ outputs }: Case): string[] {
  return [...new Set(["out", ...outputs.map(({ topic }) => topic)])];
}

export function lastOfEachKey(records: readonly CaseRecord[]): Map<string, CaseRecord> {
  return new Map(records.map((record) => [JSON.stringify([record.topic, record.key]), record]));
}
