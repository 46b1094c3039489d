// JSON as a tree that folds. Every key and value is shown as it is written.
import { type CSSProperties, type ReactNode, useMemo, useState } from "react";
import type { JsonText, Span } from "../../../../base/json-text.ts";
import { count, counted } from "../ui/amounts.ts";
import { Icon } from "../ui/icon.tsx";
import { visible } from "../ui/text.tsx";
import { type Folds, type Line, linesOf } from "./json-lines.ts";
import { colourOf, Excerpts } from "./painted.tsx";

interface JsonProps {
  readonly json: JsonText;
  readonly marks: readonly Span[];
  readonly folds: Folds;
  readonly onFolds: (folds: Folds) => void;
  /** Renders a control after the value at a path. */
  readonly action?: ((path: string) => ReactNode) | undefined;
}

const linesMax = { first: 1_000, most: 8_000 };
const indentsMax = 24;

export function JsonView(props: JsonProps): ReactNode {
  const { json, marks, folds } = props;
  const [most, setMost] = useState(linesMax.first);
  const { lines, isCut } = useMemo(() => linesOf(json, marks, folds, most), [json, marks, folds, most]);
  return (
    <>
      {lines.map((line) => {
        const { kind, entry, depth, first } = line;
        const style = { "--depth": Math.min(depth, indentsMax) } as CSSProperties;
        // A line keeps its key when it folds, and so its button keeps the focus.
        const key = kind === "close" || kind === "gap" ? `${entry.from} ${first}` : entry.from;
        return (
          <span key={key} className="json-line" style={style}>
            <LineContent {...props} line={line} />
          </span>
        );
      })}
      {isCut && (
        <button
          type="button"
          className="json-more"
          disabled={most >= linesMax.most}
          onClick={() => setMost(most * 2)}
        >
          {most < linesMax.most ? "Show more lines" : "Fold something to see more lines"}
        </button>
      )}
    </>
  );
}

function LineContent({ json, marks, folds, onFolds, action, line }: JsonProps & { line: Line }): ReactNode {
  const { kind, entry, path, hidden, first } = line;
  const opening = json.text[entry.from];
  const closing = `${opening === "{" ? "}" : "]"}${line.hasComma ? "," : ""}`;
  const noun = opening === "{" ? "field" : "item";
  if (kind === "close") return closing;
  if (kind === "gap") {
    const show = (): void => onFolds({ ...folds, gaps: [...folds.gaps, [entry.from, first]] });
    return (
      <button type="button" className="json-more" onClick={show}>
        {counted(hidden, `more ${noun}`)}
        {opening === "[" && `, from index ${count(first)}`}
      </button>
    );
  }
  const toggle = (): void =>
    onFolds({ ...folds, toggled: new Map(folds.toggled).set(entry.from, kind === "folded") });
  return (
    <>
      {kind !== "value" && (
        <button
          type="button"
          className="json-fold"
          aria-label={visible(path.slice(-200)) || "Everything"}
          aria-expanded={kind === "open"}
          onClick={toggle}
        >
          <Icon name="right" />
        </button>
      )}
      {entry.key && (
        <>
          <Token className="json-key" text={json.text} span={entry.key} marks={marks} />
          {": "}
        </>
      )}
      {json.isContainer(entry) ? (
        opening
      ) : (
        <Token className={colourOf(opening)} text={json.text} span={entry} marks={marks} />
      )}
      {kind === "folded" && (
        <button type="button" className="json-more" tabIndex={-1} onClick={toggle}>
          {counted(hidden, noun)}
        </button>
      )}
      {kind !== "open" && (json.isContainer(entry) ? closing : line.hasComma && ",")}
      {path !== "" && action?.(path)}
    </>
  );
}

interface TokenProps {
  readonly className: string | undefined;
  readonly text: string;
  readonly span: Span;
  readonly marks: readonly Span[];
}

function Token({ className, ...rest }: TokenProps): ReactNode {
  const [length, onLength] = useState(500);
  return (
    <span className={className}>
      <Excerpts {...rest} {...{ length, onLength }} />
    </span>
  );
}
