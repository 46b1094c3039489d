// Shows a key, a value or a header's value: on one line, or whole with a choice of views.
import { type ReactNode, useEffect, useMemo, useRef, useState } from "react";
import { JsonText } from "../../../../base/json-text.ts";
import type { Condition } from "../../server/records/filter.ts";
import type { Part } from "../../server/records/rows.ts";
import { counted } from "../ui/amounts.ts";
import { Button, CopyButton, ToolButton } from "../ui/controls.tsx";
import { Icon } from "../ui/icon.tsx";
import { Badge } from "../ui/layout.tsx";
import { Text, visible } from "../ui/text.tsx";
import { usualFolds } from "./json-lines.ts";
import { JsonView } from "./json-view.tsx";
import { marksIn, marksMax } from "./marks.ts";
import { Excerpts, lengthMost, PaintedLine } from "./painted.tsx";
import { bytesOf, hexDump, lineOf, type ViewName, viewsOf } from "./views.ts";

/** As a type that no browser displays. */
export function save(content: BlobPart, name: string): void {
  const href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

interface LineProps {
  readonly part: Part | null;
  /** The conditions whose matches are marked. */
  readonly sought?: readonly Condition[];
  /** How many characters surely fit. */
  readonly room?: number;
}

export function PartLine({ part, sought = [], room }: LineProps): ReactNode {
  const line = useMemo(() => part && lineOf(part), [part]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: another search mounts it again.
  const marks = useMemo(() => (line && line.form !== "hex" ? marksIn(line.text, sought) : []), [line]);
  if (part === null || !line?.text) return <Badge>{part === null ? "null" : "empty"}</Badge>;
  const { text, isCut, form } = line;
  return (
    <>
      {part.decoded && "problem" in part.decoded && (
        <span className="record-undecoded" title={`Not decoded: ${visible(part.decoded.problem)}`}>
          <Icon name="warning" />
          <span className="unseen">Not decoded: </span>
        </span>
      )}
      {form === "hex" && (
        <>
          <Badge>hex</Badge>{" "}
        </>
      )}
      <PaintedLine {...{ text, isCut, room }} marks={marks} isJson={form === "json"} />
    </>
  );
}

interface PartProps {
  readonly title: string;
  readonly part: Part | null;
  readonly file: string;
  readonly sought: readonly Condition[];
  /** `note` is rendered after the title, and `action` after the value at a path. */
  readonly note?: ReactNode;
  readonly action?: (path: string) => ReactNode;
}

export function WholePart(props: PartProps): ReactNode {
  const { title, part } = props;
  if (part !== null && (part.size > 0 || part.decoded)) return <PartViews {...props} part={part} />;
  return (
    <div className="row">
      <strong>{title}</strong>
      <PartLine part={part} />
    </div>
  );
}

const labels = { json: "JSON", decoded: "Decoded", text: "Text", hex: "Hex" };
/** By the size of binary data. */
const hints: Readonly<Record<number, string>> = {
  8: "If this is a number, choose the decoder int64 or float64.",
  16: "If this is a UUID, choose the decoder uuid.",
};

function PartViews({ title, part, file, sought, note, action }: PartProps & { part: Part }): ReactNode {
  const bytes = useMemo(() => bytesOf(part.base64), [part]);
  const views = useMemo(() => viewsOf(bytes, part.decoded), [bytes, part]);
  const [name, setName] = useState<ViewName>(views.names[0]!);
  const [length, onLength] = useState(20_000);
  const [folds, onFolds] = useState(usualFolds);
  const hexBytes = Math.ceil(length / 64) * 16;
  const isCut = name === "hex" && hexBytes < bytes.length;
  const text = useMemo(
    () => (name === "hex" ? hexDump(bytes.subarray(0, hexBytes)) : views.texts[name]),
    [name, bytes, views, hexBytes],
  );
  const json = useMemo(() => (name === "json" ? new JsonText(text) : undefined), [name, text]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: another search mounts it again.
  const marks = useMemo(() => (name === "hex" ? [] : marksIn(text, sought, json)), [name, text, json]);
  const { box, next } = useMatches(marks);
  const isLossy = name === "text" && !views.isUtf8;
  const hint = !part.decoded && views.names[0] === "hex" ? hints[part.size] : undefined;
  return (
    // biome-ignore lint/a11y/useSemanticElements: a fieldset is for form fields.
    <div className="record-part" role="group" aria-label={title}>
      <div className="row">
        <strong>{title}</strong>
        <span className="muted">{counted(part.size, "byte")}</span>
        {note}
        <div className="actions">
          {marks.length > 1 && (
            <Button isSmall variant="quiet" icon="search" title="Go to the next match" onClick={next}>
              {marks.length}
              {marks.length === marksMax && "+"} matches
            </Button>
          )}
          {!isCut && !isLossy && <CopyButton text={text} label="Copy" />}
          {views.names.map((one) => (
            <Button
              key={one}
              isSmall
              variant="quiet"
              aria-pressed={one === name}
              onClick={() => setName(one)}
            >
              {labels[one]}
            </Button>
          ))}
          <Button isSmall variant="quiet" icon="download" onClick={() => save(bytes, file)}>
            Raw bytes
          </Button>
        </div>
      </div>
      {part.decoded && "problem" in part.decoded && (
        <span className="muted">
          Not decoded: <Text>{part.decoded.problem}</Text>
        </span>
      )}
      {hint !== undefined && <span className="muted">{hint}</span>}
      {isLossy && (
        <span className="muted">This is not UTF-8. Invalid bytes are shown as �; the hex view has them.</span>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls. */}
      <pre ref={box} tabIndex={0} className={name}>
        {json && <FoldButtons onAll={(areOpen) => onFolds({ ...usualFolds, areOpen })} />}
        {json && <JsonView {...{ json, marks, folds, onFolds, action }} />}
        {name === "hex" && text}
        {name !== "hex" && !json && (
          <Excerpts {...{ text, marks, length, onLength }} span={{ from: 0, to: text.length }} isMultiline />
        )}
      </pre>
      {isCut && (
        <div className="row muted">
          Only the start is shown. The raw bytes are complete.
          {length < lengthMost && (
            <Button isSmall onClick={() => onLength(length * 4)}>
              Show more
            </Button>
          )}
        </div>
      )}
    </div>
  );
}

function FoldButtons({ onAll }: { onAll: (areOpen: boolean) => void }): ReactNode {
  return (
    <span className="json-tools">
      <ToolButton icon="unfold" label="Expand all" onClick={() => onAll(true)} />
      <ToolButton icon="fold" label="Collapse all" onClick={() => onAll(false)} />
    </span>
  );
}

/** Scrolls the box to the first match, and with `next` to the following ones. The page stays where it is. */
function useMatches(marks: unknown) {
  const box = useRef<HTMLPreElement>(null);
  const current = useRef(0);
  const show = (index: number): Element | undefined => {
    const all = box.current!.querySelectorAll("mark");
    all[current.current]?.classList.remove("current");
    current.current = index < all.length ? index : 0;
    const mark = all[current.current];
    box.current!.scrollTop = (mark?.offsetTop ?? 0) - 100;
    return mark;
  };
  // biome-ignore lint/correctness/useExhaustiveDependencies: another view has other matches.
  useEffect(() => void show(0), [marks]);
  return { box, next: () => show(current.current + 1)?.classList.add("current") };
}
