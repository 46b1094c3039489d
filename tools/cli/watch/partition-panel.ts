// The map of partitions, as detailed as the height allows:
//
//   detailed   orders     0▸1,2,3   1▸2,3 ✗1      leader, in-sync followers, replicas that are not in sync
//   compact    orders     123123!23123            one leader per partition; ! no leader, red: not all in sync
//   summary    the counts, then the topics with problems first, compact
import { conditionOf, type PartitionCondition } from "../../operations/status/partition-health.ts";
import { brokerStyle, columns, cut, type Span, type StyledLine, span, widthOf } from "./spans.ts";
import type { PartitionRow, WatchState } from "./state.ts";

const nameWidthMax = 24;
const minCellGap = 3;

export interface ShownPartition extends PartitionRow {
  readonly condition: PartitionCondition;
}

export function shownPartitions({ partitions, brokers }: Pick<WatchState, "partitions" | "brokers">) {
  const silentIds = brokers.filter(({ state }) => state === "silent").map(({ id }) => id);
  return partitions.map((row): ShownPartition => ({ ...row, condition: conditionOf(row, silentIds) }));
}

const isWhole = ({ condition }: ShownPartition): boolean => condition === "whole";

/** At most `height` lines of at most `width`. */
export function partitionPanel(
  partitions: readonly ShownPartition[],
  width: number,
  height: number,
): StyledLine[] {
  if (partitions.length === 0) return [[span("  no topics yet", "dim")]];
  const topics = Map.groupBy(partitions, ({ topic }) => topic);
  const nameWidth = Math.min(nameWidthMax, Math.max(...[...topics.keys()].map((name) => name.length))) + 2;
  for (const drawn of [detailed, compact]) {
    const lines = [...topics].flatMap(([name, rows]) => drawn(name, rows, nameWidth, width));
    if (lines.length <= height) return lines;
  }
  return summary(topics, partitions, nameWidth, width, height);
}

function detailed(
  name: string,
  rows: readonly ShownPartition[],
  nameWidth: number,
  width: number,
): StyledLine[] {
  const cells = rows.map(cellOf);
  const wide = Math.max(...cells.map((cell) => widthOf(cell))) + minCellGap;
  const perLine = Math.max(1, Math.floor((width - nameWidth - 2) / wide));
  return wrapped(name, nameWidth, cells, perLine, (cell) => {
    return [...cell, span(" ".repeat(wide - widthOf(cell)))];
  }).map((line) => cut(line, width));
}

function compact(
  name: string,
  rows: readonly ShownPartition[],
  nameWidth: number,
  width: number,
): StyledLine[] {
  const signs = rows.map((row) => [signOf(row)]);
  const perLine = Math.max(1, width - nameWidth - 2);
  return wrapped(name, nameWidth, signs, perLine, (cell) => cell);
}

function wrapped(
  name: string,
  nameWidth: number,
  cells: readonly Span[][],
  perLine: number,
  drawn: (cell: Span[]) => Span[],
): StyledLine[] {
  const lines: StyledLine[] = [];
  for (let at = 0; at < cells.length; at += perLine) {
    const label = span(`  ${columns(at === 0 ? name : "", nameWidth)}`, "strong");
    lines.push([label, ...cells.slice(at, at + perLine).flatMap(drawn)]);
  }
  return lines;
}

function cellOf({ partition, leader, replicas, isr, condition }: ShownPartition): Span[] {
  const followers = isr.filter((id) => id !== leader);
  const out = replicas.filter((id) => !isr.includes(id));
  return [
    span(`${partition}▸`, "dim"),
    leader < 0
      ? span("nobody", "bad")
      : condition === "leaderSilent"
        ? span(`${leader}?`, "bad")
        : span(String(leader), brokerStyle(leader)),
    ...followers.flatMap((id) => [span(",", "dim"), span(String(id), brokerStyle(id))]),
    ...(out.length === 0 ? [] : [span(` ✗${out.join(",")}`, "bad")]),
  ];
}

function signOf(row: ShownPartition): Span {
  if (row.leader < 0) return span("!", "bad");
  const sign = row.leader < 36 ? row.leader.toString(36) : "+";
  return isWhole(row) ? span(sign, brokerStyle(row.leader)) : span(sign, "bad");
}

function summary(
  topics: ReadonlyMap<string, readonly ShownPartition[]>,
  partitions: readonly ShownPartition[],
  nameWidth: number,
  width: number,
  height: number,
): StyledLine[] {
  const leaders = new Map<number, number>();
  for (const { leader } of partitions) leaders.set(leader, (leaders.get(leader) ?? 0) + 1);
  const counts = [...leaders].sort(([a], [b]) => a - b);
  const first: StyledLine = [
    span(`  ${partitions.length.toLocaleString("en")} partitions of ${topics.size} topics, led by `),
    ...counts.flatMap(([id, count], at) => [
      ...(at === 0 ? [] : [span("  ", "dim")]),
      span(id < 0 ? `nobody: ${count}` : `${id}: ${count}`, brokerStyle(id)),
    ]),
  ];
  const brokenCount = (rows: readonly ShownPartition[]): number => rows.filter((row) => !isWhole(row)).length;
  const worstFirst = [...topics].sort(([, a], [, b]) => brokenCount(b) - brokenCount(a));
  const lines: StyledLine[] = [cut(first, width)];
  let shown = 0;
  for (const [name, rows] of worstFirst) {
    const drawn = compact(name, rows, nameWidth, width);
    const room = height - lines.length - (shown + 1 < worstFirst.length ? 1 : 0);
    if (room < 1) break;
    lines.push(...drawn.slice(0, room));
    shown++;
    if (drawn.length > room) break;
  }
  const rest = worstFirst.length - shown;
  if (rest > 0 && lines.length < height)
    lines.push([span(`  and ${rest} more topics; --topic NAME shows just one`, "dim")]);
  return lines.slice(0, height);
}
