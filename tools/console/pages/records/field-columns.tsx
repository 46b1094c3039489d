// Fields as columns of the list: choosing them, and filling them in.
import { Fragment, type ReactNode, type SubmitEvent, useEffect, useId, useMemo, useState } from "react";
import type { Problem } from "../../server/problem.ts";
import type { Cell, RecordField } from "../../server/records/field-routes.ts";
import type { Selection } from "../../server/records/routes.ts";
import type { Row } from "../../server/records/rows.ts";
import { api, asProblem, json } from "../api/client.ts";
import { Button, Check, Input, Select } from "../ui/controls.tsx";
import { Icon } from "../ui/icon.tsx";
import { Badge } from "../ui/layout.tsx";
import type { Column } from "../ui/table.tsx";
import { Text, visible } from "../ui/text.tsx";
import { useParameter } from "../ui/view.ts";
import { cellsOf, fieldsMax, fieldsOf, isUsable, parameterOf, suggestionsOf, titleOf } from "./fields.ts";
import { marksIn, soughtIn } from "./marks.ts";
import { PaintedLine } from "./painted.tsx";
import { PartLine } from "./part.tsx";

export const keyOf = ({ partition, offset }: { partition: number; offset: number }): string =>
  `${partition}:${offset}`;

export interface Chosen {
  readonly fields: readonly RecordField[];
  has(field: RecordField): boolean;
  toggle(field: RecordField): void;
}

export function useFields(): Chosen {
  const [parameter, setParameter] = useParameter("columns");
  const fields = useMemo(() => fieldsOf(parameter), [parameter]);
  const without = (field: RecordField) => fields.filter((one) => titleOf(one) !== titleOf(field));
  const has = (field: RecordField): boolean => without(field).length < fields.length;
  const toggle = (field: RecordField): void =>
    setParameter(parameterOf(has(field) ? without(field) : [...fields, field].slice(0, fieldsMax)));
  return { fields, has, toggle };
}

interface FieldColumns {
  readonly columns: Column<Row>[];
  readonly onShown: (rows: readonly Row[]) => void;
  readonly problem: Problem | null;
  readonly retry: () => void;
}

/** What the rows near the screen do not tell is asked of the server, in one request at a time. */
export function useFieldColumns(selection: Selection, topicId: string, rows: readonly Row[]): FieldColumns {
  const { fields } = useFields();
  // biome-ignore lint/correctness/useExhaustiveDependencies: other fields have other cells.
  const known = useMemo(() => new WeakMap<Row, readonly (Cell | undefined)[]>(), [fields]);
  const cellsIn = (row: Row) => known.get(row) ?? known.set(row, cellsOf(row, fields)).get(row)!;
  const [reported, onShown] = useState<readonly Row[]>([]);
  // A row is replaced when its transaction ends.
  const shownKeys = new Set(reported.map(keyOf));
  const shown = fields.length > 0 ? rows.filter((row) => shownKeys.has(keyOf(row))) : [];
  const [response, setResponse] = useState<{ known: object; problem: Problem | null }>();
  const problem = response?.known === known ? response.problem : null;
  const wanted = problem ? [] : shown.filter((row) => cellsIn(row).includes(undefined)).slice(0, 200);
  // biome-ignore lint/correctness/useExhaustiveDependencies: rows that appear meanwhile wait for the answer.
  useEffect(() => {
    if (wanted.length === 0) return;
    const stop = new AbortController();
    const { topic, keyDecoder, valueDecoder } = selection;
    const places = wanted.map(({ partition, offset, leaderEpoch }) => ({ partition, offset, leaderEpoch }));
    const request = { topic, topicId, places, fields: [...fields], keyDecoder, valueDecoder };
    json(api.read.records.fields.$post({ json: request }, { init: { signal: stop.signal } })).then(
      (lines) => {
        const cells = new Map(lines.map((line) => [keyOf(line), line.cells]));
        for (const row of wanted) known.set(row, cells.get(keyOf(row))!);
        setResponse({ known, problem: null });
      },
      (error) => stop.signal.aborted || setResponse({ known, problem: asProblem(error) }),
    );
    return () => stop.abort();
  }, [known, response, wanted.length > 0]);
  const columns = fields.map(
    (field, at): Column<Row> => ({
      title: visible(titleOf(field)),
      minWidth: Math.min(260, Math.max(130, 24 + 7 * titleOf(field).length)),
      cell: (row) => <FieldCell cell={cellsIn(row)[at]} field={field} selection={selection} />,
    }),
  );
  return { columns, onShown, problem, retry: () => setResponse(undefined) };
}

interface CellProps {
  readonly cell: Cell | undefined;
  readonly field: RecordField;
  readonly selection: Selection;
}

function FieldCell({ cell, field, selection: { conditions } }: CellProps): ReactNode {
  if (cell === undefined) return <span className="muted">not read yet</span>;
  if (cell === null) return <i className="muted">missing</i>;
  if ("problem" in cell)
    return (
      <span title={visible(cell.problem)}>
        <Badge tone="warning">unreadable</Badge>
      </span>
    );
  if ("headers" in cell)
    return cell.headers.map((part, at) => (
      // biome-ignore lint/suspicious/noArrayIndexKey: values can repeat.
      <Fragment key={at}>
        {at > 0 && ", "}
        <PartLine part={part} sought={soughtIn(conditions, { header: field.name })} />
      </Fragment>
    ));
  const sought = soughtIn(conditions, field.part as "key" | "value").flatMap((one) => {
    if (one.field !== "json") return one.operator === "equals" ? [] : [one];
    const isThis = titleOf({ part: "value", name: one.name ?? "" }) === titleOf(field);
    return isThis ? [{ ...one, name: "[*]" }] : [];
  });
  // As an array, since a path can have several values.
  const marks = marksIn(
    cell.json,
    sought.filter((one) => one.field !== "json"),
  );
  const atPath = marksIn(
    `[${cell.json}]`,
    sought.filter((one) => one.field === "json"),
  );
  const shifted = atPath.map(({ from, to }) => ({ from: from - 1, to: to - 1 }));
  return (
    <span title={visible(cell.json)}>
      <PaintedLine text={cell.json} marks={shifted.length > 0 ? shifted : marks} isJson room={16} />
    </span>
  );
}

/** Beside a field of an opened record. In JSON it is no tab stop, since the "Columns" menu offers paths. */
export function ColumnToggle({ field, chosen }: { field: RecordField; chosen: Chosen }): ReactNode {
  const isOn = chosen.has(field);
  if (!isUsable(field) || (!isOn && chosen.fields.length >= fieldsMax)) return null;
  return (
    <button
      type="button"
      className="column-toggle"
      tabIndex={field.part === "header" ? 0 : -1}
      title={`Show ${visible(titleOf(field))} as a column`}
      aria-pressed={isOn}
      onClick={() => chosen.toggle(field)}
    >
      <Icon name="columns" />
    </button>
  );
}

export function ColumnsMenu({ rows }: { rows: readonly Row[] }): ReactNode {
  const id = useId();
  const chosen = useFields();
  // Fixed while the menu is open, so that nothing moves under the pointer.
  const [offered, setOffered] = useState<readonly RecordField[] | null>(null);
  return (
    <>
      <Button isSmall icon="columns" popoverTarget={id}>
        Columns{chosen.fields.length > 0 && ` (${chosen.fields.length})`}
      </Button>
      <div
        id={id}
        popover="auto"
        className="records-menu"
        onToggle={({ newState }) =>
          setOffered(newState === "open" ? [...chosen.fields, ...suggestionsOf(rows)] : null)
        }
      >
        {offered && <FieldChoice offered={offered} chosen={chosen} />}
      </div>
    </>
  );
}

const parts = { value: "Value", key: "Key", header: "Header" };

function FieldChoice({ offered, chosen }: { offered: readonly RecordField[]; chosen: Chosen }): ReactNode {
  const [typed, setTyped] = useState<RecordField>({ part: "value", name: "" });
  const isFull = chosen.fields.length >= fieldsMax;
  const isReady = typed.name !== "" && isUsable(typed) && !chosen.has(typed) && !isFull;
  const all = new Map([...offered, ...chosen.fields].map((field) => [titleOf(field), field]));
  const listed = [...all].filter(([title]) => title.toLowerCase().includes(typed.name.toLowerCase()));
  const add = (event: SubmitEvent): void => {
    event.preventDefault();
    if (!isReady) return;
    chosen.toggle(typed);
    setTyped({ ...typed, name: "" });
  };
  return (
    <>
      <form className="row" onSubmit={add}>
        <Select
          aria-label="Part"
          options={parts}
          value={typed.part}
          onChange={(part) => setTyped({ ...typed, part })}
        />
        <Input
          className="mono grows"
          aria-label="Column"
          placeholder={typed.part === "header" ? "name" : "items[*].id"}
          value={typed.name}
          onChange={(name) => setTyped({ ...typed, name })}
        />
        <Button type="submit" disabled={!isReady}>
          Add
        </Button>
      </form>
      {isFull && <span className="muted">A list has at most {fieldsMax} such columns.</span>}
      {all.size === 0 && <span className="muted">The listed records have no JSON fields.</span>}
      {listed.slice(0, 200).map(([title, field]) => (
        <Check key={title} value={chosen.has(field)} onChange={() => chosen.toggle(field)}>
          <span className="mono">
            <Text>{title}</Text>
          </span>
        </Check>
      ))}
    </>
  );
}
