// A record's text with the search's matches marked, and with colours if it is JSON.
import { Fragment, type ReactNode } from "react";
import type { Span } from "../../../../base/json-text.ts";
import { counted } from "../ui/amounts.ts";
import { Text } from "../ui/text.tsx";
import { boundary, excerptsOf } from "./marks.ts";

interface Marking {
  readonly text: string;
  readonly marks: readonly Span[];
}

function Marked({ text, marks, from, to, isMultiline = false }: Marking & Span & { isMultiline?: boolean }) {
  const piece = (start: number, end: number): ReactNode =>
    end > start && <Text isMultiline={isMultiline}>{text.slice(start, end)}</Text>;
  const inside = marks.filter((mark) => mark.from < to && mark.to > from);
  return (
    <>
      {inside.map((mark, at) => (
        <Fragment key={mark.from}>
          {piece(inside[at - 1]?.to ?? from, mark.from)}
          <mark>{piece(Math.max(from, mark.from), Math.min(to, mark.to))}</mark>
        </Fragment>
      ))}
      {piece(inside.at(-1)?.to ?? from, to)}
    </>
  );
}

/** Laying out more text than this would freeze the tab. */
export const lengthMost = 320_000;

interface ExcerptsProps extends Marking {
  readonly span: Span;
  readonly length: number;
  readonly onLength: (length: number) => void;
  readonly isMultiline?: boolean;
}

/** The start of a long text and its matches, with buttons in place of the rest. */
export function Excerpts({ span, length, onLength, ...marking }: ExcerptsProps): ReactNode {
  return excerptsOf(marking.text, span, marking.marks, length).map(({ from, to }, at, all) => {
    const hidden = (all[at + 1]?.from ?? span.to) - to;
    return (
      <Fragment key={from}>
        <Marked {...marking} {...{ from, to }} />
        {hidden > 0 && (
          <button
            type="button"
            className="json-more"
            disabled={length >= lengthMost}
            onClick={() => onLength(Math.min(lengthMost, length * 4 + 10_000))}
          >
            {counted(hidden, "more character")}
          </button>
        )}
      </Fragment>
    );
  });
}

export function colourOf(first = ""): string | undefined {
  if (first === '"') return "json-string";
  return /[\d-]/.test(first) ? "json-number" : /[tfn]/.test(first) ? "json-word" : undefined;
}

const token = /"(?:[^"\\]|\\.?)*"?(?=(\s*:)?)|[\w.+-]+|[^"\w.+-]+/gs;
const lineLength = 300;

interface LineProps extends Marking {
  readonly isJson: boolean;
  readonly isCut?: boolean;
  /** How many characters surely fit. If the first match is not among them, the line starts near it. */
  readonly room?: number | undefined;
}

/** For a cell of a table. */
export function PaintedLine({ text, marks, isJson, isCut, room = lineLength }: LineProps): ReactNode {
  const first = marks[0];
  const from = first && first.to > room ? boundary(text, Math.max(0, first.from - (room >> 1))) : 0;
  const to = Math.min(text.length, boundary(text, from + lineLength));
  const tokens = isJson ? [...text.slice(0, to + 1).matchAll(token)] : [];
  return (
    <span className="mono record-line">
      {from > 0 && "…"}
      {!isJson && <Marked {...{ text, marks, from, to }} />}
      {tokens
        .filter(({ 0: one, index }) => index + one.length > from)
        .map(({ 0: one, 1: colon, index }) => (
          <span key={index} className={colon ? "json-key" : colourOf(one[0])}>
            <Marked {...{ text, marks }} from={Math.max(from, index)} to={Math.min(to, index + one.length)} />
          </span>
        ))}
      {(isCut || to < text.length) && "…"}
    </span>
  );
}
