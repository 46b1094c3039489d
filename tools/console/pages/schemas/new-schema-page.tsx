// The editor for a subject's next version, or for the first version of a new subject. It is a page
// and not a dialog, which one key would close.
import { type ReactNode, type SubmitEvent, useRef, useState } from "react";
import type { Problem } from "../../server/problem.ts";
import type { SchemaVersion } from "../../server/schemas/registering.ts";
import { api, asProblem, json } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { Button, Field, Input, RemoveButton, Select } from "../ui/controls.tsx";
import { Card, Empty, Page } from "../ui/layout.tsx";
import { Loaded, ProblemNotice } from "../ui/loaded.tsx";
import { useParameter } from "../ui/view.ts";
import { type Checked, CheckResult } from "./check-result.tsx";
import { type DraftFields, draftOf, fieldsFrom, type ReferenceFields, useDraft } from "./draft.ts";
import { typeNames } from "./schema-text.tsx";

const examples = {
  AVRO: '{\n  "type": "record",\n  "name": "Order",\n  "fields": [{ "name": "id", "type": "long" }]\n}',
  JSON: '{\n  "type": "object",\n  "properties": { "id": { "type": "integer" } }\n}',
  PROTOBUF: 'syntax = "proto3";\n\nmessage Order {\n  int64 id = 1;\n}',
};
const referenceNames = { AVRO: "Type name", JSON: "$ref", PROTOBUF: "Import path" };

export function NewSchemaPage(): ReactNode {
  const [name] = useParameter("name");
  const [draft, setDraft] = useDraft(name);
  // Once there is a draft, no failure to load and no other version replaces it.
  const needsLatest = name !== "" && draft === null;
  const latest = usePolled(["latest schema", name], () => api.schemas.version.$get({ query: { name } }), {
    isEnabled: needsLatest,
  });
  const start: SchemaVersion | null = (needsLatest && latest.data?.data) || null;
  return (
    <Page
      title={name === "" ? "New subject" : `New version of ${name}`}
      parent={{ page: "schemas", title: "Schemas" }}
    >
      {needsLatest && start === null ? (
        <Loaded from={latest}>{() => null}</Loaded>
      ) : (
        <Editor isNew={name === ""} fields={draft ?? fieldsFrom(start)} onChange={setDraft} />
      )}
    </Page>
  );
}

interface EditorProps {
  readonly isNew: boolean;
  readonly fields: DraftFields;
  readonly onChange: (fields: DraftFields | null) => void;
}

function Editor({ isNew, fields, onChange }: EditorProps): ReactNode {
  const area = useRef<HTMLTextAreaElement>(null);
  const [isChecking, setIsChecking] = useState(false);
  const [response, setResponse] = useState<{ to: DraftFields; outcome: Checked | Problem } | null>(null);
  // A response applies only while the fields are still those that were sent.
  const outcome = response?.to === fields ? response.outcome : null;
  const set = (changes: Partial<DraftFields>): void => onChange({ ...fields, ...changes });
  const check = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    if (isChecking) return;
    onChange(fields);
    setResponse(null);
    setIsChecking(true);
    const draft = draftOf(fields);
    const call = api.read.schemas.check.$post({ json: { ...draft, references: [...draft.references] } });
    const checked = json(call).then((verdict) => ({
      verdict,
      draft: { ...draft, references: verdict.references },
    }));
    setResponse({ to: fields, outcome: await checked.catch(asProblem) });
    setIsChecking(false);
  };
  return (
    <div className="columns">
      <Card title="Schema" note={fields.base !== null && `based on version ${fields.base}`}>
        <form className="stack" onSubmit={(event) => void check(event)}>
          <div className="fields">
            {isNew && (
              <Field label="Subject">
                <Input
                  required
                  placeholder="orders-value"
                  value={fields.subject}
                  onChange={(subject) => set({ subject })}
                />
              </Field>
            )}
            <Field label="Format">
              <Select options={typeNames} value={fields.type} onChange={(type) => set({ type })} />
            </Field>
          </div>
          <Field label="Text">
            <textarea
              ref={area}
              required
              rows={20}
              wrap="off"
              spellCheck={false}
              placeholder={examples[fields.type]}
              value={fields.text}
              onChange={({ target }) => set({ text: target.value })}
            />
          </Field>
          <References fields={fields} onChange={(references) => set({ references })} />
          <div className="row">
            <Button type="submit" variant={outcome === null ? "primary" : undefined} aria-busy={isChecking}>
              Check compatibility
            </Button>
            <Button
              icon="plus"
              onClick={() =>
                set({ references: [...fields.references, { name: "", subject: "", version: "" }] })
              }
            >
              Add a reference
            </Button>
            <Button variant="quiet" onClick={() => confirm("Discard your changes?") && onChange(null)}>
              Start over
            </Button>
          </div>
        </form>
      </Card>
      {outcome !== null && "verdict" in outcome ? (
        <CheckResult {...outcome} base={fields.base} onRegistered={() => onChange(null)} />
      ) : (
        <Card title="Check">
          {outcome === null ? (
            <Empty icon="schemas" title="Not checked yet">
              The check shows what changes and whether that is compatible. It registers nothing.
            </Empty>
          ) : (
            <ProblemNotice problem={outcome} actions={placeButton(outcome.message, area.current)} />
          )}
        </Card>
      )}
    </div>
  );
}

/** Selects the rest of the line from the place that a syntax error names. */
function placeButton(message: string, area: HTMLTextAreaElement | null): ReactNode {
  const [, line, column = "1"] = /\bline:? (\d+)(?:, column:? (\d+))?/i.exec(message) ?? [];
  if (line === undefined || area === null) return undefined;
  const show = (): void => {
    const lines = area.value.split("\n");
    const start = lines.slice(0, +line - 1).reduce((sum, one) => sum + one.length + 1, 0);
    area.focus();
    area.setSelectionRange(start + +column - 1, start + (lines[+line - 1]?.length ?? 0));
    area.scrollTop = (area.scrollHeight * +line) / lines.length - area.clientHeight / 2;
  };
  return (
    <Button isSmall onClick={show}>
      Go to line {line}
    </Button>
  );
}

function References({
  fields: { references, type },
  onChange,
}: {
  fields: DraftFields;
  onChange: (references: readonly ReferenceFields[]) => void;
}): ReactNode {
  const isEnabled = references.length > 0;
  const subjects = usePolled(["schemas"], () => api.schemas.list.$get({ query: {} }), {
    everyMs: false,
    isEnabled,
  });
  if (!isEnabled) return null;
  const rows = references.map((one, at) => {
    const set = (changes: Partial<ReferenceFields>): void =>
      onChange(references.with(at, { ...one, ...changes }));
    return (
      // biome-ignore lint/suspicious/noArrayIndexKey: every field of a row can change.
      <fieldset key={at} className="reference" aria-label={`Reference ${at + 1}`}>
        <Field label={referenceNames[type]}>
          <Input required value={one.name} onChange={(name) => set({ name })} />
        </Field>
        <Field label="In subject">
          <Input required list="subjects" value={one.subject} onChange={(subject) => set({ subject })} />
        </Field>
        <Field label="Version">
          <Input
            pattern="[1-9][0-9]*"
            placeholder="latest"
            value={one.version}
            onChange={(version) => set({ version })}
          />
        </Field>
        <RemoveButton label="Remove the reference" onClick={() => onChange(references.toSpliced(at, 1))} />
      </fieldset>
    );
  });
  return (
    <>
      {rows}
      <datalist id="subjects">
        {subjects.data?.data.map(({ subject }) => (
          <option key={subject} value={subject} />
        ))}
      </datalist>
    </>
  );
}
