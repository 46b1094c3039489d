// What the Schemas pages share: a schema's text with its differences, and links to schemas.
import "./schemas.css";
import { type ReactNode, useMemo } from "react";
import { indentJson } from "../../../../base/indent-json.ts";
import type { SchemaContent } from "../../server/schemas/registering.ts";
import type { Place } from "../../server/schemas/routes.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { counted } from "../ui/amounts.ts";
import { Icon } from "../ui/icon.tsx";
import { Notice } from "../ui/layout.tsx";
import { Text, visible } from "../ui/text.tsx";
import { href } from "../ui/view.ts";
import { type DiffLine, lineDiff } from "./line-diff.ts";

export const typeNames = { AVRO: "Avro", JSON: "JSON Schema", PROTOBUF: "Protobuf" } as const;

/** Laying out more lines than this would freeze the tab. */
const linesMax = 5_000;

export function readable({ type, text }: SchemaContent): string {
  if (type === "PROTOBUF") return text.trimEnd();
  try {
    JSON.parse(text);
  } catch {
    // Avro allows comments, which indenting would garble.
    return text.trimEnd();
  }
  return indentJson(text, Number.POSITIVE_INFINITY).text;
}

function linesOf(schema: SchemaContent): string[] {
  const imports = schema.references.map((one) => `// ${one.name}: version ${one.version} of ${one.subject}`);
  return [...imports, ...readable(schema).split("\n")];
}

export function useDiff(before: SchemaContent | null, schema: SchemaContent): DiffLine[] {
  return useMemo(() => lineDiff(linesOf(before ?? schema), linesOf(schema)), [schema, before]);
}

export function changesIn(lines: readonly DiffLine[]): string {
  const countOf = (kind: string): number => lines.filter((line) => line.kind === kind).length;
  return `${counted(countOf("added"), "line")} added, ${countOf("removed")} removed`;
}

export function SchemaLines({ lines }: { lines: readonly DiffLine[] }): ReactNode {
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls. */}
      <pre tabIndex={0} className="schema-text">
        {lines.slice(0, linesMax).map(({ kind, text }, at) => {
          const Line = kind === "added" ? "ins" : kind === "removed" ? "del" : "span";
          return (
            // biome-ignore lint/suspicious/noArrayIndexKey: lines repeat.
            <Line key={at}>
              <Text isMultiline>{text}</Text>
            </Line>
          );
        })}
      </pre>
      {lines.length > linesMax && (
        <Notice tone="info">Only the first {counted(linesMax, "line")} are shown.</Notice>
      )}
    </>
  );
}

/** A place with a `name` is a reference. Undefined if there are none, so that `Facts` omits the row. */
export function placeLinks(places: readonly (Place & { name?: string })[], more = 0): ReactNode {
  if (places.length === 0) return undefined;
  return (
    <>
      {places.map(({ name, subject, version }) => (
        <div key={`${name} ${version} ${subject}`}>
          {name !== undefined && <Text>{`${name}: `}</Text>}
          <a className="place" href={href("subject", { name: subject, version })}>
            <Text>{`${subject}, version ${version}`}</Text>
          </a>
        </div>
      ))}
      {more > 0 && `and ${counted(more, "more schema")}`}
    </>
  );
}

const subjectLinksMax = 3;

/** Links from a topic's page to the subjects that are named after the topic. */
export function TopicSubjects({ topic }: { topic: string }): ReactNode {
  const call = () => api.schemas["of-topic"].$get({ query: { name: topic } });
  const subjects = usePolled(["subjects of", topic], call, { everyMs: 10_000 }).data?.data ?? [];
  const link = (to: string, label: string, title?: string): ReactNode => (
    <a key={to} className="subject-link" href={to} title={title}>
      <Icon name="schemas" />
      <Text>{label}</Text>
    </a>
  );
  if (subjects.length > subjectLinksMax)
    return link(href("schemas", { filter: `${topic}-` }), `${subjects.length} schemas`);
  return subjects.map((name) =>
    link(href("subject", { name }), `${name.slice(topic.length + 1)} schema`, visible(name)),
  );
}
