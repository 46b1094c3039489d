// The screen of `ottla watch`: turns a state into lines that fill the terminal exactly. Brokers and
// canary get the lines that they need; partitions and timeline share the rest.

import { binaryBytesText } from "../../../base/binary-bytes.ts";
import { countText, timeText, waitText } from "../output/amounts.ts";
import { partitionPanel, type ShownPartition, shownPartitions } from "./partition-panel.ts";
import {
  apart,
  brokerStyle,
  columns,
  cut,
  filled,
  type Span,
  type Style,
  type StyledLine,
  span,
  widthOf,
} from "./spans.ts";
import type { BrokerRow, CanarySlot, CanaryState, ShownEvent, WatchState } from "./state.ts";

interface ScreenSize {
  readonly width: number;
  /** Null for as many lines as needed. */
  readonly height: number | null;
}

const problemLinesMax = 3;
const eventsUnlimited = 40;
const partitionLinesUnlimited = 200;
/** Minimum for the timeline, and maximum shares for brokers and partitions. */
const timelineLeast = 4;
const brokersShare = 0.4;
const partitionsShare = 0.5;

export function screenOf(state: WatchState, size: ScreenSize, offsetMinutes: number): StyledLine[] {
  const { width, height } = size;
  const lines: StyledLine[] = [filled(titleLine(state, width, offsetMinutes), width)];
  lines.push(...problemLines(state.problems, width, height));
  for (const note of state.notes) lines.push(cut([span(`  ${note}`, "warn")], width));
  const brokersMax =
    height === null ? Number.MAX_SAFE_INTEGER : Math.max(3, Math.floor(height * brokersShare));
  lines.push(rule("brokers", "", width), ...brokerPanel(state.brokers, width, brokersMax));
  const canary = canaryLines(state, width, offsetMinutes);
  const partitionsMax = partitionRoom(state, height, lines.length + canary.length);
  const partitions = shownPartitions(state);
  lines.push(rule("partitions", partitionsNote(partitions, state.controller), width));
  lines.push(...partitionPanel(partitions, width, partitionsMax), ...canary);
  const left = height === null ? eventsUnlimited : height - lines.length - 1;
  lines.push(rule("timeline", droppedNote(state), width));
  if (left > 0) lines.push(...timelinePanel(state.events, width, left, offsetMinutes));
  if (height === null) return lines;
  while (lines.length < height) lines.push([]);
  return lines.slice(0, height);
}

function problemLines(problems: readonly string[], width: number, height: number | null): StyledLine[] {
  if (height === null) return problems.map((text) => [span(`  ${text}`, "bad")]);
  const shown = problems.length > problemLinesMax ? problems.slice(0, problemLinesMax - 1) : problems;
  const rest = problems.length - shown.length;
  const texts = rest === 0 ? shown : [...shown, `and ${rest} more problems; see ottla cluster status`];
  return texts.map((text) => cut([span(`  ${text}`, "bad")], width));
}

/** Leaves room for two rules and the minimum of the timeline. */
function partitionRoom({ partitions }: WatchState, height: number | null, taken: number): number {
  if (height === null) return partitionLinesUnlimited;
  const room = height - taken - 2;
  const share = partitions.length > 0 ? Math.floor(room * partitionsShare) : 1;
  return Math.max(1, Math.min(room - timelineLeast, share));
}

function titleLine(state: WatchState, width: number, offsetMinutes: number): StyledLine {
  const { clusterId, controller, term, brokers, partitions, atMs } = state;
  const up = brokers.filter((broker) => broker.state === "up").length;
  if (clusterId === null) return [span(" ottla watch · no broker has answered yet", "title")];
  const right = `${timeText(atMs, offsetMinutes).slice(0, 8)} `;
  const parts = [
    " ottla watch",
    `cluster ${clusterId}`,
    `${up} of ${brokers.length} brokers up`,
    controller < 0 ? "no controller" : `controller ${controller}, term ${term ?? "?"}`,
    `${partitions.length.toLocaleString("en")} partitions`,
  ];
  // If the line is too long, the cluster id is dropped first, then parts from the end.
  const short = parts.filter((_, at) => at !== 1);
  for (const left of [parts, short, short.slice(0, 3), short.slice(0, 2)]) {
    const line = [span(left.join(" · "), "title")];
    if (widthOf(line) + right.length < width) return apart(line, [span(right, "title")], width);
  }
  return [span(" ottla watch", "title")];
}

function rule(name: string, note: string, width: number): StyledLine {
  const begin: Span[] = [span("── ", "dim"), span(name, "strong"), span(" ", "dim")];
  const end = note === "" ? [] : [span(` ${note} `, "dim"), span("──", "dim")];
  const room = width - widthOf(begin) - widthOf(end);
  if (room < 1) return cut(begin, width);
  return [...begin, span("─".repeat(room), "dim"), ...end];
}

/** Without a controller the metadata does not change, whatever happens to the brokers. */
function partitionsNote(partitions: readonly ShownPartition[], controller: number): string {
  if (partitions.length === 0) return "";
  const counts = Object.groupBy(partitions, ({ condition }) => condition);
  const note = (some: readonly unknown[] | undefined, text: string): string[] =>
    some === undefined ? [] : [`${some.length} ${text}`];
  const notes = [
    ...note(counts.leaderless, "without a leader"),
    ...note(counts.leaderSilent, "led by a silent broker"),
    ...note(counts.outOfSync, "not all in sync"),
    ...(controller < 0 ? ["as last known"] : []),
  ];
  return notes.length === 0 ? "all in sync" : notes.join(", ");
}

function droppedNote({ eventsDropped }: WatchState): string {
  return eventsDropped === 0 ? "" : `${eventsDropped} events were missed`;
}

function canaryLines({ canary }: WatchState, width: number, offsetMinutes: number): StyledLine[] {
  if (canary === null) return [];
  const note = `it writes to ${canary.topic}, acks=all; disable with --no-canary`;
  return [rule("canary", note, width), ...canaryPanel(canary, width, offsetMinutes)];
}

const wide = { id: 6, role: 12, state: 8, term: 7, leads: 11, lag: 9, in: 9, out: 9, cpu: 7, memory: 9 };
const narrow = { id: 6, role: 11, state: 7, term: 5, leads: 10, lag: 7, in: 8, out: 8, cpu: 6, memory: 8 };
const wideFrom = Object.values(wide).reduce((sum, one) => sum + one, 0);

type Widths = Readonly<Record<keyof typeof wide, number>>;

const stateStyles: Readonly<Record<BrokerRow["state"], Style>> = {
  up: "good",
  fenced: "warn",
  silent: "bad",
};

/** At most `height` lines, including the head. */
function brokerPanel(brokers: readonly BrokerRow[], width: number, height: number): StyledLine[] {
  const shown = brokers.length + 1 > height ? brokers.slice(0, Math.max(0, height - 2)) : brokers;
  const widths = width >= wideFrom ? wide : narrow;
  const lines = [head(widths), ...shown.map((broker) => row(broker, widths))];
  const rest = brokers.length - shown.length;
  if (rest > 0) lines.push([span(`  and ${rest} more`, "dim")]);
  return lines.slice(0, height).map((line) => cut(line, width));
}

function head(widths: Widths): StyledLine {
  const right = (text: string, width: number): string => columns(text, width, true);
  const text =
    columns("  id", widths.id) +
    columns("role", widths.role) +
    columns("state", widths.state) +
    right("term", widths.term) +
    right("leads/has", widths.leads) +
    right("lag", widths.lag) +
    right("in/s", widths.in) +
    right("out/s", widths.out) +
    right("cpu", widths.cpu) +
    right("memory", widths.memory);
  return [span(text, "dim")];
}

function row(broker: BrokerRow, widths: Widths): StyledLine {
  const { id, state, isController, term, leads, replicas, lag, cpuPercent } = broker;
  const right = (text: string, width: number, style: Style = "plain"): Span =>
    span(columns(text, width, true), style);
  return [
    span(columns(`${isController ? "▸" : " "} ${id}`, widths.id), brokerStyle(id)),
    span(columns(isController ? "controller" : "broker", widths.role), isController ? "strong" : "plain"),
    span(columns(state, widths.state), stateStyles[state]),
    right(countText(term), widths.term),
    right(leads === null ? "-" : `${leads}/${replicas ?? "-"}`, widths.leads),
    right(countText(lag), widths.lag, lag !== null && lag > 0 ? "warn" : "plain"),
    right(binaryBytesText(broker.inBytesPerSecond), widths.in),
    right(binaryBytesText(broker.outBytesPerSecond), widths.out),
    right(cpuPercent === null ? "-" : `${Math.round(cpuPercent)}%`, widths.cpu),
    right(binaryBytesText(broker.memoryBytes), widths.memory),
  ];
}

const bars = "▁▂▃▄▅▆▇█";
/** The waits, in ms, at which a column grows by one step. */
const steps = [5, 20, 50, 100, 250, 500, 1_000];
const warnFromMs = 50;
const badFromMs = 250;

/** Two lines. */
function canaryPanel(canary: CanaryState, width: number, offsetMinutes: number): StyledLine[] {
  const room = Math.max(1, width - 4);
  const shown = canary.slots.slice(-room);
  const strip: Span[] = [span("  "), ...shown.map(columnOf)];
  return [cut(strip, width), cut(numbers(canary, offsetMinutes), width)];
}

function columnOf({ waitMs }: CanarySlot): Span {
  if (waitMs === null) return span("·", "dim");
  const height = steps.filter((step) => waitMs >= step).length;
  return span(bars[height]!, waitStyle(waitMs));
}

function waitStyle(waitMs: number): Style {
  return waitMs >= badFromMs ? "bad" : waitMs >= warnFromMs ? "warn" : "good";
}

function numbers(canary: CanaryState, offsetMinutes: number): StyledLine {
  const { trouble, acknowledged, lastWaitMs, waitingMs, longest, slots, slotMs } = canary;
  if (trouble !== null && waitingMs === null) return [span(`  cannot write: ${trouble}`, "bad")];
  const seconds = (slots.length * slotMs) / 1_000;
  const perSecond = seconds === 0 ? 0 : slots.reduce((sum, one) => sum + one.acknowledged, 0) / seconds;
  const line: Span[] = [];
  if (waitingMs !== null && waitingMs >= warnFromMs) {
    const why = trouble === null ? "" : ` (${trouble})`;
    line.push(span(`  WAITING for ${waitText(waitingMs)}${why}`, waitStyle(waitingMs)));
  } else line.push(span(`  last wait ${waitText(lastWaitMs)}`));
  if (longest !== null) {
    line.push(span(" · longest "), span(waitText(longest.ms), waitStyle(longest.ms)));
    line.push(span(` at ${timeText(longest.endedMs, offsetMinutes).slice(0, 8)}`, "dim"));
  }
  line.push(span(` · ${perSecond.toFixed(1)} records/s · ${countText(acknowledged)} written`));
  return line;
}

const bad = new Set([
  ...["session-connection-lost", "peer-connection-lost", "heartbeat-missed", "session-expired"],
  ...["session-lost", "fenced", "unclean-election", "replica-offline", "pre-candidate", "broker-set-aside"],
]);
const good = new Set([
  "unfenced",
  "caught-up",
  "first-acknowledged-write",
  "elected",
  "started",
  "broker-reinstated",
]);
/** A problem that comes this long after the previous one starts a new incident. */
const quietMs = 5_000;
/** Events more than this long after an incident's start are shown without a relative time. */
const incidentMs = 30_000;

/** At most `height` lines, the newest last. */
function timelinePanel(
  events: readonly ShownEvent[],
  width: number,
  height: number,
  offsetMinutes: number,
): StyledLine[] {
  if (events.length === 0) return [[span("  nothing yet", "dim")]].slice(0, height);
  const starts = sinceStart(events);
  return events.slice(-height || events.length).map((event, at, { length }) => {
    const since = starts[events.length - length + at]!;
    return cut(
      [
        span(`  ${timeText(event.wallMs, offsetMinutes)}`, "dim"),
        span(columns(since === null ? "" : `+${Math.round(since)} ms`, 10, true), "dim"),
        span("  "),
        span(columns(`${event.node}`, 3), brokerStyle(event.node)),
        span(event.text, eventStyle(event)),
      ],
      width,
    );
  });
}

/** Time since the start of the incident; null outside of one. */
function sinceStart(events: readonly ShownEvent[]): (number | null)[] {
  let begunMs = Number.NEGATIVE_INFINITY;
  let lastBadMs = Number.NEGATIVE_INFINITY;
  return events.map(({ kind, wallMs }) => {
    if (bad.has(kind)) {
      if (wallMs - lastBadMs > quietMs) begunMs = wallMs;
      lastBadMs = wallMs;
    }
    const since = wallMs - begunMs;
    return since <= incidentMs ? since : null;
  });
}

function eventStyle({ kind, text }: ShownEvent): Style {
  if (bad.has(kind)) return "bad";
  if (good.has(kind)) return "good";
  if (kind === "leader-moved") return "strong";
  return kind === "in-sync-changed" && text.includes("without") ? "warn" : "plain";
}
