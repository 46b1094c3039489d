// adapter: one subject: a version of its schema, and how that differs from another version.
import "./schemas.css";
import { type ReactNode, useMemo } from "react";
import { indentJson } from "../../../base/indent-json.ts";
import { showSchema } from "../../commands/schemas.ts";
import type { SchemaVersion, Subject } from "../../server/schemas/routes.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { counted } from "../ui/amounts.ts";
import { Command } from "../ui/command.tsx";
import { CopyButton, Field, Select } from "../ui/controls.tsx";
import { Badge, Card, Facts, Notice, Page } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { Text } from "../ui/text.tsx";
import { href, setParameters, useParameter } from "../ui/view.ts";
import { lineDiff } from "./line-diff.ts";
import { typeNames } from "./schemas-page.tsx";

/** Laying out more lines than this would freeze the tab. */
const linesMax = 5_000;

export function SubjectPage(): ReactNode {
  const [name] = useParameter("name");
  const subject = usePolled(["subject", name], () => api.schemas.subject.$get({ query: { name } }));
  return (
    <Page title={name} parent={{ page: "schemas", title: "Schemas" }}>
      <Loaded from={subject}>{(data) => <Versions name={name} subject={data} />}</Loaded>
    </Page>
  );
}

function useVersion(name: string, version: string) {
  return usePolled(["schema", name, version], () => api.schemas.version.$get({ query: { name, version } }), {
    everyMs: 10_000,
    isEnabled: version !== "none",
  });
}

function Versions({ name, subject }: { name: string; subject: Subject }): ReactNode {
  const { versions } = subject;
  const [version] = useParameter("version", String(versions.at(-1)));
  const previous = versions.findLast((one) => one < Number(version));
  const [other, setOther] = useParameter("compare", String(previous ?? "none"));
  const shown = useVersion(name, version);
  const compared = useVersion(name, other);
  const options = Object.fromEntries(versions.map((one) => [String(one), `Version ${one}`]));
  return (
    <>
      <Card>
        <div className="row">
          <Field label="Show">
            <Select
              options={options}
              value={version}
              onChange={(one) => setParameters({ version: one, compare: null })}
            />
          </Field>
          <Field label="Compared with">
            <Select options={{ ...options, none: "Nothing" }} value={other} onChange={setOther} />
          </Field>
        </div>
      </Card>
      <Loaded from={shown}>
        {(schema) =>
          other === "none" ? (
            <Schema subject={subject} schema={schema} before={null} />
          ) : (
            <Loaded from={compared}>
              {(before) => <Schema subject={subject} schema={schema} before={before} />}
            </Loaded>
          )
        }
      </Loaded>
    </>
  );
}

function linesOf({ type, text, references }: SchemaVersion): string[] {
  const readable = type === "PROTOBUF" ? text.trimEnd() : indentJson(text, Number.POSITIVE_INFINITY).text;
  const imports = references.map((one) => `// ${one.name}: version ${one.version} of ${one.subject}`);
  return [...imports, ...readable.split("\n")];
}

interface SchemaProps {
  readonly subject: Subject;
  readonly schema: SchemaVersion;
  readonly before: SchemaVersion | null;
}

function Schema({ subject, schema, before }: SchemaProps): ReactNode {
  const lines = useMemo(() => lineDiff(linesOf(before ?? schema), linesOf(schema)), [schema, before]);
  const countOf = (kind: string): number => lines.filter((line) => line.kind === kind).length;
  const changes = `${counted(countOf("added"), "line")} added, ${countOf("removed")} removed`;
  const references = schema.references.map(({ name, subject, version }) => (
    <div key={name}>
      <a href={href("subject", { name: subject, version })}>
        <Text>{name}</Text>
      </a>
    </div>
  ));
  return (
    <Card
      title={`Version ${schema.version}`}
      note={before && `${changes} compared with version ${before.version}`}
      actions={<CopyButton text={schema.text} label="Copy the schema" />}
    >
      <div className="stack">
        <Facts
          facts={{
            Format: typeNames[schema.type],
            "Schema id": schema.id,
            Compatibility: <Badge>{subject.compatibility}</Badge>,
            References: references.length > 0 ? references : undefined,
          }}
        />
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls. */}
        <pre tabIndex={0} className="schema-text">
          {lines.slice(0, linesMax).map(({ kind, text }, at) => {
            const Line = kind === "added" ? "ins" : kind === "removed" ? "del" : "span";
            return (
              // biome-ignore lint/suspicious/noArrayIndexKey: lines repeat.
              <Line key={at}>
                <Text>{text}</Text>
              </Line>
            );
          })}
        </pre>
        {lines.length > linesMax && (
          <Notice tone="info">
            Only the first {counted(linesMax, "line")} are shown. The command prints all.
          </Notice>
        )}
        <Command command={showSchema(schema.subject, schema.version, subject.flags)} />
      </div>
    </Card>
  );
}
