// The lines that differ between two texts, by their longest common subsequence.

export interface DiffLine {
  readonly kind: "same" | "removed" | "added";
  readonly text: string;
}

/** Beyond this many pairs of lines, the changed middle counts as replaced whole. */
const cellsMax = 4_000_000;

export function lineDiff(before: readonly string[], after: readonly string[]): DiffLine[] {
  const shorter = Math.min(before.length, after.length);
  let head = 0;
  while (head < shorter && before[head] === after[head]) head++;
  let tail = 0;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  return [
    ...marked("same", before.slice(0, head)),
    ...middleDiff(before.slice(head, before.length - tail), after.slice(head, after.length - tail)),
    ...marked("same", before.slice(before.length - tail)),
  ];
}

const marked = (kind: DiffLine["kind"], lines: readonly string[]): DiffLine[] =>
  lines.map((text) => ({ kind, text }));

function middleDiff(before: readonly string[], after: readonly string[]): DiffLine[] {
  const lines: DiffLine[] = [];
  let old = 0;
  let now = 0;
  if (before.length * after.length <= cellsMax) {
    const width = after.length + 1;
    const common = new Uint16Array((before.length + 1) * width);
    const from = (row: number, column: number): number => common[row * width + column]!;
    for (let row = before.length - 1; row >= 0; row--)
      for (let column = after.length - 1; column >= 0; column--)
        common[row * width + column] =
          before[row] === after[column]
            ? from(row + 1, column + 1) + 1
            : Math.max(from(row + 1, column), from(row, column + 1));
    while (old < before.length && now < after.length) {
      if (before[old] === after[now]) {
        lines.push({ kind: "same", text: before[old++]! });
        now++;
      } else if (from(old + 1, now) >= from(old, now + 1))
        lines.push({ kind: "removed", text: before[old++]! });
      else lines.push({ kind: "added", text: after[now++]! });
    }
  }
  return [...lines, ...marked("removed", before.slice(old)), ...marked("added", after.slice(now))];
}
