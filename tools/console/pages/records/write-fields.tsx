// The fields for the key, value and headers of a record to write, with the choice of a schema.
import { type ReactNode, useEffect, useRef } from "react";
import { indentJson } from "../../../../base/indent-json.ts";
import type { Expectation, SchemaChoice } from "../../server/records/topic-schemas.ts";
import { api, asProblem } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { typeNames } from "../schemas/schema-text.tsx";
import { Button, Field, Input, RemoveButton, Select } from "../ui/controls.tsx";
import { Notice } from "../ui/layout.tsx";
import { ProblemNotice } from "../ui/loaded.tsx";
import {
  type Form,
  fieldsOf,
  forms,
  inForm,
  type Typed,
  type TypedHeader,
  type TypedRecord,
  withSchema,
} from "./typed-parts.ts";

export interface KnownSchemas {
  readonly key: Expectation;
  readonly value: Expectation;
  readonly subjects: readonly string[];
}

const optionsOf = (names: readonly (string | number)[]): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, `${name}`]));

interface TypedProps {
  readonly label: string;
  readonly value: Typed;
  readonly onChange: (value: Typed) => void;
  readonly rows?: number;
  /** Only for a key or value. `proposed` is missing if there is no schema to choose. */
  readonly schemas?: { topic: string; subjects: readonly string[]; proposed: SchemaChoice | undefined };
}

function hintOf(typed: Typed): string | null {
  const { form, schema, opened } = typed;
  if (fieldsOf("value", typed) === null) return `This is not valid ${forms[form].toLowerCase()}.`;
  if (form === "escaped") return "A backslash starts an escape, as in JSON: \\r, \\u0000 or \\\\.";
  const decoded = opened?.part?.decoded;
  if (form !== "schema" || schema !== "own" || decoded === undefined || !("json" in decoded)) return null;
  const name = [`${typeNames[decoded.type]}${decoded.id > 0 ? `, id ${decoded.id}` : ""}`, decoded.message];
  return `With the record's own schema: ${name.filter(Boolean).join(", ")}.`;
}

function TypedField({ label, value, onChange, rows = 1, schemas }: TypedProps): ReactNode {
  const { form, text, schema } = value;
  const { schema: _, ...plainForms } = forms;
  const decoded = value.opened?.part?.decoded;
  const hasSchema = schemas?.proposed !== undefined || (decoded !== undefined && "json" in decoded);
  return (
    <>
      <div className="record-input">
        <Field label={label} hint={hintOf(value)}>
          <textarea
            rows={form === "null" ? rows : Math.max(rows, text.slice(0, 2_000).split("\n", 12).length)}
            spellCheck={false}
            placeholder={form === "null" ? "null" : "empty"}
            value={form === "null" ? "" : text}
            onChange={({ target }) =>
              onChange({
                ...(form === "null" ? inForm(value, "text", undefined) : value),
                text: target.value,
              })
            }
          />
        </Field>
        <Select<Form>
          aria-label={`Form of the ${label.toLowerCase()}`}
          options={(hasSchema ? forms : plainForms) as typeof forms}
          value={form}
          onChange={(form) => onChange(inForm(value, form, schemas?.proposed))}
        />
      </div>
      {form === "schema" && schema === "own" && schemas?.proposed && (
        <div>
          <Button isSmall onClick={() => onChange(withSchema(value, schemas.proposed!))}>
            Choose the {label.toLowerCase()}'s schema or version
          </Button>
        </div>
      )}
      {form === "schema" && typeof schema === "object" && schemas && (
        <SchemaFields {...{ label, value, onChange, schemas }} choice={schema} />
      )}
    </>
  );
}

function SchemaFields(props: Required<Omit<TypedProps, "rows">> & { choice: SchemaChoice }): ReactNode {
  const { label, value, onChange, schemas, choice } = props;
  const json = { topic: schemas.topic, schema: choice };
  const { data, error } = usePolled(["template", json], () => api.read.records.template.$post({ json }), {
    everyMs: false,
  });
  const lastTemplate = useRef("");
  const template = data && indentJson(data.template, Number.POSITIVE_INFINITY).text;
  // The version and message that are shown are the ones to write with, whatever is registered meanwhile.
  // biome-ignore lint/correctness/useExhaustiveDependencies: once for each answer.
  useEffect(() => {
    if (data === undefined || template === undefined) return;
    const text = value.text === "" || value.text === lastTemplate.current ? template : value.text;
    lastTemplate.current = template;
    onChange({ ...value, text, schema: { ...choice, version: data.version, message: data.message } });
  }, [data]);
  const choose = (schema: SchemaChoice): void => onChange({ ...value, schema });
  const { proposed } = schemas;
  const unnamed = proposed?.subject === undefined && { "": "That of the latest record" };
  const subjects = optionsOf([...new Set([choice.subject ?? [], schemas.subjects].flat())]);
  const { isInHeader } = choice;
  return (
    <>
      <div className="record-schema">
        <Field
          label={`${label} subject`}
          hint={data && `${typeNames[data.type]}${isInHeader ? ", named in a header" : ""}`}
        >
          <Select<string>
            options={{ ...unnamed, ...subjects }}
            value={choice.subject ?? ""}
            onChange={(subject) => choose(subject === "" ? proposed! : { subject, isInHeader })}
          />
        </Field>
        {data && data.versions.length > 0 && (
          <Field label={`${label} version`}>
            <Select<string>
              options={optionsOf(data.versions)}
              value={`${data.version}`}
              onChange={(version) => choose({ ...choice, version: Number(version) })}
            />
          </Field>
        )}
        {data?.message !== undefined && (
          <Field label={`${label} message`}>
            <Select
              options={optionsOf(data.messages)}
              value={data.message}
              onChange={(message) => choose({ ...choice, message })}
            />
          </Field>
        )}
      </div>
      {error && <ProblemNotice problem={asProblem(error)} />}
    </>
  );
}

interface RecordFieldsProps {
  readonly topic: string;
  readonly known: KnownSchemas | undefined;
  readonly record: TypedRecord;
  readonly onChange: (changes: Partial<TypedRecord>) => void;
  /** The fields that say where the record goes. */
  readonly children: ReactNode;
}

export function RecordFields({ topic, known, record, onChange, children }: RecordFieldsProps): ReactNode {
  const { key, value, headers } = record;
  const schemasOf = (part: "key" | "value") => {
    const { subjects = [], [part]: expected } = known ?? {};
    const first = subjects[0] === undefined ? undefined : { subject: subjects[0] };
    return { topic, subjects, proposed: expected?.kind === "schema" ? expected.choice : first };
  };
  const add = (): void => onChange({ headers: [...headers, { name: "", form: "text", text: "" }] });
  return (
    <>
      <TypedField label="Key" value={key} onChange={(key) => onChange({ key })} schemas={schemasOf("key")} />
      <TypedField
        label="Value"
        value={value}
        onChange={(value) => onChange({ value })}
        rows={6}
        schemas={schemasOf("value")}
      />
      {value.form === "null" && (
        <Notice tone="info">In a compacted topic, a null value deletes the key.</Notice>
      )}
      {headers.map((header, at) => {
        const change = (changes: Partial<TypedHeader>): void =>
          onChange({ headers: headers.with(at, { ...header, ...changes }) });
        return (
          // biome-ignore lint/suspicious/noArrayIndexKey: names can repeat.
          <div key={at} className="record-input record-input-header">
            <Field label={`Header ${at + 1} name`}>
              {/* An input drops line breaks. */}
              <Input
                value={header.name}
                readOnly={/[\r\n]/.test(header.name)}
                onChange={(name) => change({ name })}
              />
            </Field>
            <TypedField label={`Header ${at + 1} value`} value={header} onChange={change} />
            <RemoveButton
              label={`Remove header ${at + 1}`}
              onClick={() => onChange({ headers: headers.toSpliced(at, 1) })}
            />
          </div>
        );
      })}
      <div className="row">
        <Button isSmall icon="plus" onClick={add}>
          Add a header
        </Button>
      </div>
      <div className="record-input">{children}</div>
    </>
  );
}
