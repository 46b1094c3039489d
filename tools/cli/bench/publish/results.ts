// The results of the published run. They are stored as JSON, and the page and the charts are made from them.
import type { Machine } from "../../../bench/systems/bench-cluster.ts";

/** The sections that can be measured and published without the others. Each group has its own clusters. */
export const groups = {
  everyday: [
    "everyday-delay",
    "everyday-librdkafka",
    "everyday",
    "everyday-tuned",
    "everyday-tls",
    "everyday-partitions",
  ],
  clients: ["clients"],
  failover: ["failover"],
} as const;
export type EverydaySection = (typeof groups.everyday)[number];
export type Group = keyof typeof groups;

/** In the order in which they run. */
export const sections = [
  ...groups.everyday,
  "checksum",
  "start",
  "clients",
  "produce-1",
  "fetch",
  "streams",
  "connect",
  "produce-3",
  "latency",
  "partitions",
  "failover",
] as const;
export type Section = (typeof sections)[number];

/** `ottla os` and `kafka flush` have the flush policy of the other system, and the rest their defaults. */
export type Variant = "ottla" | "ottla os" | "kafka" | "kafka flush" | "earlier";

export interface WarmUpResult {
  section?: Section;
  name: string;
  seconds: number;
  ended: "settled" | "limit";
  /** Of each pass: the geometric mean of the rates of its loads. */
  rates: number[];
}

/** When, where and with what a group was measured. */
export interface Origin {
  date: string;
  machine: Machine;
  versions: Record<string, string>;
  /** The version of the earlier release, if one took part. */
  earlier?: string | undefined;
}

export interface Results extends Partial<Record<Group, Origin>> {
  date: string;
  /** Only some sections have run, or the runs were too short to mean anything. */
  isPartial: boolean;
  machine: Machine;
  /** Read-ahead of the data disk; null if unknown. */
  readAheadKiB: number | null;
  versions: Record<"ottla" | "kafka" | "java" | "checksum", string>;
  /** The version of the earlier release, if one took part. */
  earlier?: string | undefined;
  /** How long each section took, including the start and the warm-up of its clusters. */
  seconds: Partial<Record<Section, number>>;
  /** The error of each section that did not finish. */
  failed: Partial<Record<Section, string>>;
  /** The errors of runs that were then repeated. */
  repeated: string[];
  warmUps: WarmUpResult[];
  /** The value of each run, by `SECTION ROW` and by side. */
  figures: Record<string, Record<string, number[]>>;
}

/** The results without anything that the group has measured. */
export function without(results: Results, group: Group): Results {
  const isKept = (text = ""): boolean => !groups[group].some((section) => section === text.split(/[ ,]/)[0]);
  return {
    ...results,
    repeated: results.repeated.filter(isKept),
    warmUps: results.warmUps.filter(({ section }) => isKept(section)),
    figures: Object.fromEntries(Object.entries(results.figures).filter(([key]) => isKept(key))),
  };
}

export function today(): string {
  return new Date().toISOString().slice(0, 10);
}

/** Why the results must not be published; null if they may. */
export function objectionTo({ isPartial, failed }: Results): string | null {
  if (isPartial) return "the run was partial, quick or interrupted";
  const failures = Object.entries(failed).map(([section, reason]) => `${section} failed: ${reason}`);
  return failures.length === 0 ? null : failures.join("; ");
}
