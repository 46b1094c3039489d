// adapter: the form above the records: where to start, which partitions, and the conditions.

import { type ReactNode, useState } from "react";
import { parseDecimal } from "../../../base/compare-decimal.ts";
import { moment } from "../ui/amounts.ts";
import { Button, Check, Input, Select } from "../ui/controls.tsx";
import { blank, type Draft, fields, hasExactKey, operators, starts, takesHex } from "./query.ts";

type Condition = Draft["conditions"][number];

interface FormProps {
  readonly initial: Draft;
  readonly onSubmit: (draft: Draft) => void;
  readonly children: ReactNode;
}

export function SearchForm({ initial, onSubmit, children }: FormProps): ReactNode {
  const [draft, setDraft] = useState(initial);
  const { from, at, conditions } = draft;
  const change = (changes: Partial<Draft>): void => setDraft({ ...draft, ...changes });
  const submit = (changes: Partial<Draft>): void => {
    change(changes);
    onSubmit({ ...draft, ...changes });
  };
  const start = (next: Draft["from"]): void => {
    const anHourAgo = `${Math.floor(Date.now() / 1_000 - 3_600)}000`;
    submit({ from: next, at: next === "time" ? anHourAgo : next === "offset" ? "0" : "" });
  };
  return (
    <div className="records-form">
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          onSubmit(draft);
        }}
      >
        <div className="row">
          <Select aria-label="Start" options={starts} value={from} onChange={start} />
          {from === "time" && (
            <input
              type="datetime-local"
              step="any"
              aria-label="Time"
              defaultValue={moment(Number(at)).replace(" ", "T")}
              onChange={({ target }) => change({ at: `${new Date(target.value).getTime()}` })}
            />
          )}
          {from === "offset" && (
            <Input aria-label="Offset" size={12} value={at} onChange={(at) => change({ at })} />
          )}
          <Input
            aria-label="Partitions"
            placeholder="All partitions"
            title="Such as 0, 2-4"
            size={12}
            disabled={draft.isByKeyHash && hasExactKey(draft)}
            value={draft.partitions}
            onChange={(partitions) => change({ partitions })}
          />
          <Check value={draft.isCommittedOnly} onChange={(isCommittedOnly) => submit({ isCommittedOnly })}>
            Committed only
          </Check>
          {hasExactKey(draft) && (
            <Check value={draft.isByKeyHash} onChange={(isByKeyHash) => submit({ isByKeyHash })}>
              Only the key's hash partition
            </Check>
          )}
        </div>
        {conditions.map((one, index) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: conditions have no other identity.
          <div key={index} className="row">
            {index > 0 && <span className="muted">and</span>}
            <ConditionFields
              value={one}
              onChange={(next) => change({ conditions: conditions.with(index, next) })}
            />
            {conditions.length > 1 && (
              <Button
                look="quiet"
                icon="close"
                aria-label="Remove the condition"
                onClick={() => change({ conditions: conditions.toSpliced(index, 1) })}
              />
            )}
            {index === conditions.length - 1 && (
              <>
                <Button
                  icon="plus"
                  aria-label="Add a condition"
                  title="Add a condition"
                  disabled={conditions.length >= 10}
                  onClick={() => change({ conditions: [...conditions, blank] })}
                />
                <Button type="submit" look="primary" icon="search">
                  Search
                </Button>
              </>
            )}
          </div>
        ))}
      </form>
      {children}
    </div>
  );
}

function ConditionFields({
  value,
  onChange,
}: {
  value: Condition;
  onChange: (next: Condition) => void;
}): ReactNode {
  const { field, name, operator, text, isHex } = value;
  const change = (changes: Partial<Condition>): void => onChange({ ...value, ...changes });
  return (
    <>
      <Select aria-label="Field" options={fields} value={field} onChange={(field) => change({ field })} />
      {(field === "header" || field === "json") && (
        <Input
          className="mono"
          aria-label={field === "json" ? "Path" : "Header name"}
          placeholder={field === "json" ? "items[*].id" : "name"}
          value={name}
          onChange={(name) => change({ name })}
        />
      )}
      <Select
        aria-label="Operator"
        options={operators}
        value={operator}
        onChange={(operator) => change({ operator })}
      />
      {operator !== "exists" && (
        <Input
          className="mono grows"
          aria-label="Text to find"
          placeholder="Text to find"
          value={text}
          onChange={(text) => change({ text })}
        />
      )}
      {(operator === "less" || operator === "greater") && text !== "" && (
        <span className="muted" title="Numbers are written like 1000, -2.5 or 1e6.">
          {isHex && takesHex(value) ? "as bytes" : parseDecimal(text) ? "as a number" : "as text"}
        </span>
      )}
      {takesHex(value) && (
        <Check value={isHex} onChange={(isHex) => change({ isHex })}>
          Hex
        </Check>
      )}
    </>
  );
}
