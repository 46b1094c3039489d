// adapter: the dialogs that write a new record, and that write an existing one again.
import { type ReactNode, useState } from "react";
import { commandText } from "../../commands/ottla-command.ts";
import { copyCommands, type Target, writeCommand } from "../../commands/writes.ts";
import type { Origin, WholeRecord } from "../../server/records/rows.ts";
import { api, json } from "../api/client.ts";
import { useSession } from "../api/session.ts";
import { ActionDialog } from "../ui/action.tsx";
import { Button, CopyButton, Field, Input, Select } from "../ui/controls.tsx";
import { Notice } from "../ui/layout.tsx";

export interface Place {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly offset: number;
}

const forms = { text: "Text", hex: "Hex", base64: "Base64", null: "Null" };

interface Typed {
  readonly form: keyof typeof forms;
  readonly text: string;
}

/** The fields of a record's line. Null if the text is not valid in its form. */
function encoded(name: "key" | "value", { form, text }: Typed): object | null {
  if (form === "null" || form === "text") return { [name]: form === "null" ? null : text };
  const digits = text.replace(/\s/g, "");
  if (form === "hex" && (digits.length % 2 === 1 || /[^0-9a-f]/i.test(digits))) return null;
  try {
    const binary =
      form === "hex"
        ? digits.replace(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16)))
        : atob(digits);
    return { [name]: btoa(binary), [`${name}Encoding`]: "base64" };
  } catch {
    return null;
  }
}

function targetOf(topic: string, partition: string): Target | null {
  if (topic === "" || !/^\d{0,9}$/.test(partition)) return null;
  return { topic, partition: partition === "" ? undefined : Number(partition) };
}

const report = ({ topic, partition, offset }: Omit<Place, "topicId">): string =>
  `Wrote the record to ${topic}, partition ${partition}${offset < 0 ? "" : `, offset ${offset}`}.`;

function PartitionField(props: { value: string; onChange: (value: string) => void }): ReactNode {
  return (
    <Field label="Partition">
      <Input inputMode="numeric" placeholder="By the key's hash" {...props} />
    </Field>
  );
}

interface TypedProps {
  readonly label: string;
  readonly value: Typed;
  readonly onChange: (value: Typed) => void;
  readonly rows?: number;
}

function TypedField({ label, value, onChange, rows = 1 }: TypedProps): ReactNode {
  const { form, text } = value;
  return (
    <div className="record-input">
      <Field label={label} hint={encoded("value", value) === null && `This is not valid ${form}.`}>
        <textarea
          rows={rows}
          spellCheck={false}
          placeholder={form === "null" ? "null" : "empty"}
          value={form === "null" ? "" : text}
          onChange={({ target }) => onChange({ form: form === "null" ? "text" : form, text: target.value })}
        />
      </Field>
      <Select
        aria-label={`Form of the ${label.toLowerCase()}`}
        options={forms}
        value={form}
        onChange={(form) => onChange({ form, text })}
      />
    </div>
  );
}

export function WriteDialog({
  topic,
  onWritten,
  onClose,
}: {
  topic: string;
  onWritten: () => void;
  onClose: () => void;
}): ReactNode {
  const [key, setKey] = useState<Typed>({ form: "null", text: "" });
  const [value, setValue] = useState<Typed>({ form: "text", text: "" });
  const [headers, setHeaders] = useState<(Typed & { name: string })[]>([]);
  const [partition, setPartition] = useState("");
  const to = targetOf(topic, partition);
  const parts = [
    encoded("key", key),
    encoded("value", value),
    ...headers.map((one) => encoded("value", one)),
  ];
  const lines = headers.map(({ name }, at) => ({ key: name, ...parts[at + 2] }));
  const record = { ...parts[0], ...parts[1], ...(lines.length > 0 && { headers: lines }) };
  const isReady = to !== null && !parts.includes(null);
  const run = async (): Promise<string> => {
    const written = await json(api.records.write.$post({ json: { to: to!, record } }));
    onWritten();
    return report(written);
  };
  return (
    <ActionDialog
      title={`Write a record to ${topic}`}
      verb="Write"
      isWide
      {...{ run, isReady, onClose }}
      command={isReady ? writeCommand(to, record) : null}
    >
      <TypedField label="Key" value={key} onChange={setKey} />
      <TypedField label="Value" value={value} onChange={setValue} rows={6} />
      {value.form === "null" && (
        <Notice tone="info">In a compacted topic, a null value deletes the key.</Notice>
      )}
      {headers.map((header, at) => {
        const change = (changes: object): void => setHeaders(headers.with(at, { ...header, ...changes }));
        return (
          // biome-ignore lint/suspicious/noArrayIndexKey: names can repeat.
          <div key={at} className="record-input">
            <Field label={`Header ${at + 1} name`}>
              <Input value={header.name} onChange={(name) => change({ name })} />
            </Field>
            <TypedField label={`Header ${at + 1} value`} value={header} onChange={change} />
            <Button
              look="quiet"
              icon="close"
              aria-label={`Remove header ${at + 1}`}
              onClick={() => setHeaders(headers.toSpliced(at, 1))}
            />
          </div>
        );
      })}
      <div className="record-input">
        <PartitionField value={partition} onChange={setPartition} />
        <Button icon="plus" onClick={() => setHeaders([...headers, { name: "", form: "text", text: "" }])}>
          Add a header
        </Button>
      </div>
    </ActionDialog>
  );
}

interface CopyProps {
  readonly place: Place;
  readonly record: WholeRecord;
  /** Null proposes the record's own topic and partition. */
  readonly origin: Origin | null;
  readonly onClose: () => void;
}

export function CopyDialog({ place, record, origin, onClose }: CopyProps): ReactNode {
  const { commandLine } = useSession();
  const [topic, setTopic] = useState((origin ?? place).topic);
  const [partition, setPartition] = useState(`${(origin ?? place).partition ?? ""}`);
  const to = targetOf(topic, partition);
  const bytes = record.headers.reduce(
    (sum, { key, value }) => sum + key.length + (value?.size ?? 0),
    (record.key?.size ?? 0) + (record.value?.size ?? 0),
  );
  const pipe =
    to &&
    copyCommands({ ...place, bytes }, to)
      .map((one) => commandText(one, commandLine))
      .join(" |\n");
  return (
    <ActionDialog
      title={origin ? "Write the record to its origin" : "Write the record again"}
      verb="Write"
      run={async () => report(await json(api.records.copy.$post({ json: { ...place, to: to! } })))}
      command={null}
      isReady={to !== null}
      onClose={onClose}
    >
      <p>
        Copies the key, value and headers at offset {place.offset} of partition {place.partition} byte for
        byte, with the current time. The original stays.
        {origin && " The origin below comes from the record's headers, so check it."}
      </p>
      <div className="fields">
        <Field label="Topic">
          <Input value={topic} onChange={setTopic} />
        </Field>
        <PartitionField value={partition} onChange={setPartition} />
      </div>
      {pipe && (
        <div className="command">
          <code>{pipe}</code>
          <CopyButton text={pipe} label="Copy the command" />
        </div>
      )}
    </ActionDialog>
  );
}
