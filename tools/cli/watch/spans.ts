// Text with styles. Lines consist of spans, are cut or filled to a width, and get their colours at the
// end. Every character is one column wide.

export type Style = keyof typeof codes;

export interface Span {
  readonly text: string;
  readonly style: Style;
}

export type StyledLine = readonly Span[];

/** SGR codes (ECMA-48). Red, yellow and green show the state; brokers have the other colours. */
const codes = {
  plain: "",
  title: "1;7",
  dim: "2",
  strong: "1",
  good: "32",
  warn: "33",
  bad: "1;31",
  broker0: "36",
  broker1: "35",
  broker2: "94",
  broker3: "96",
  broker4: "95",
  broker5: "34",
};
const brokerStyles = 6;

export function span(text: string, style: Style = "plain"): Span {
  return { text, style };
}

/** Each broker has the same colour everywhere. */
export function brokerStyle(id: number): Style {
  return id < 0 ? "bad" : (`broker${(id - 1 + brokerStyles) % brokerStyles}` as Style);
}

export function widthOf(line: StyledLine): number {
  return line.reduce((sum, { text }) => sum + text.length, 0);
}

/** Cuts a line to `width` and marks the cut with an ellipsis. */
export function cut(line: StyledLine, width: number): StyledLine {
  if (widthOf(line) <= width) return line;
  const kept: Span[] = [];
  let left = Math.max(0, width - 1);
  for (const { text, style } of line) {
    if (left <= 0) break;
    kept.push({ text: text.slice(0, left), style });
    left -= text.length;
  }
  return width > 0 ? [...kept, span("…", "dim")] : [];
}

/** Fills a line to exactly `width`, in the style of the last span. */
export function filled(line: StyledLine, width: number): StyledLine {
  const short = cut(line, width);
  const rest = width - widthOf(short);
  return rest <= 0 ? short : [...short, { text: " ".repeat(rest), style: short.at(-1)?.style ?? "plain" }];
}

/** Puts `left` and `right` at the two ends of a line. */
export function apart(left: StyledLine, right: StyledLine, width: number): StyledLine {
  const room = width - widthOf(left) - widthOf(right);
  if (room < 1) return cut(left, width);
  return [...left, span(" ".repeat(room), left.at(-1)?.style ?? "plain"), ...right];
}

export function columns(text: string, width: number, isRight = false): string {
  const short = text.length > width ? `${text.slice(0, Math.max(0, width - 1))}…` : text;
  return isRight ? short.padStart(width) : short.padEnd(width);
}

/** Replaces control characters from brokers, which could move the cursor. */
export function painted(line: StyledLine, hasColours: boolean): string {
  return line
    .map(({ text, style }) => {
      // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for.
      const clean = text.replace(/[\u0000-\u001f\u007f-\u009f]/g, " ");
      return hasColours && codes[style] !== "" && clean !== ""
        ? `\u001b[${codes[style]}m${clean}\u001b[0m`
        : clean;
    })
    .join("");
}
