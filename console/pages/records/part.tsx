// adapter: shows a key, a value or a header's value: on one line, or whole with a choice of views.
import { type ReactNode, useMemo, useState } from "react";
import type { Part } from "../../server/records/rows.ts";
import { typeNames } from "../schemas/schemas-page.tsx";
import { counted } from "../ui/amounts.ts";
import { Button, CopyButton } from "../ui/controls.tsx";
import { Badge } from "../ui/layout.tsx";
import { Text } from "../ui/text.tsx";
import { bytesOf, lineOf, type ViewName, viewsOf } from "./views.ts";

/** As a type that no browser displays. */
export function save(content: BlobPart, name: string): void {
  const href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

const schemaOf = (part: Part | null) => (part?.decoded && "json" in part.decoded ? part.decoded : undefined);

export function PartLine({ part }: { part: Part | null }): ReactNode {
  const schema = schemaOf(part);
  if (schema)
    return (
      <span className="mono record-line">
        <Text>{schema.json.length > 300 ? `${schema.json.slice(0, 300)}…` : schema.json}</Text>
      </span>
    );
  if (part === null || part.size === 0) return <Badge>{part === null ? "null" : "empty"}</Badge>;
  const { text, isCut, isHex } = lineOf(part);
  return (
    <span className="mono record-line">
      {isHex && (
        <>
          <Badge>hex</Badge>{" "}
        </>
      )}
      <Text>{isCut ? `${text}…` : text}</Text>
    </span>
  );
}

interface PartProps {
  readonly title: string;
  readonly part: Part | null;
  readonly file: string;
}

export function WholePart({ title, part, file }: PartProps): ReactNode {
  if (part !== null && (part.size > 0 || part.decoded))
    return <PartViews title={title} part={part} file={file} />;
  return (
    <div className="row">
      <strong>{title}</strong>
      <PartLine part={part} />
    </div>
  );
}

const labels = { json: "JSON", text: "Text", hex: "Hex" };
/** Laying out more text than this would freeze the tab. */
const lengths = { first: 20_000, most: 320_000 };

function PartViews({ title, part, file }: PartProps & { part: Part }): ReactNode {
  const bytes = useMemo(() => bytesOf(part.base64), [part]);
  const schema = schemaOf(part);
  const views = useMemo(() => viewsOf(bytes, schema?.json), [bytes, schema]);
  const [name, setName] = useState<ViewName>(views.names[0]!);
  const [length, setLength] = useState(lengths.first);
  const { text, isCut } = useMemo(() => views.render(name, length), [views, name, length]);
  const isLossy = name === "text" && !views.isUtf8;
  return (
    // biome-ignore lint/a11y/useSemanticElements: a fieldset is for form fields.
    <div className="record-part" role="group" aria-label={title}>
      <div className="row">
        <strong>{title}</strong>
        <span className="muted">{counted(part.size, "byte")}</span>
        {schema && (
          <Badge>
            {typeNames[schema.type]}
            {schema.id > 0 && ` id ${schema.id}`}
          </Badge>
        )}
        <div className="actions">
          {!isCut && !isLossy && <CopyButton text={text} label="Copy" />}
          {views.names.map((one) => (
            <Button key={one} isSmall look="quiet" aria-pressed={one === name} onClick={() => setName(one)}>
              {labels[one]}
            </Button>
          ))}
          <Button isSmall look="quiet" icon="download" onClick={() => save(bytes, file)}>
            Raw bytes
          </Button>
        </div>
      </div>
      {part.decoded && "problem" in part.decoded && (
        <span className="muted">
          Not decoded: <Text>{part.decoded.problem}</Text>
        </span>
      )}
      {isLossy && (
        <span className="muted">This is not UTF-8. Invalid bytes are shown as �; the hex view has them.</span>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls. */}
      <pre tabIndex={0} className={name}>
        <Text isMultiline>{text}</Text>
      </pre>
      {isCut && (
        <div className="row muted">
          Only the start is shown. The raw bytes are complete.
          {length < lengths.most && (
            <Button isSmall onClick={() => setLength(length * 4)}>
              Show more
            </Button>
          )}
        </div>
      )}
    </div>
  );
}
