// The dialogs that write a new record, and that write an existing one again, as it is or edited.
import { type ReactNode, useState } from "react";
import { commandText, type OttlaCommand } from "../../commands/ottla-command.ts";
import { copyCommands, encodeCommand, type Target, writeCommand } from "../../commands/writes.ts";
import type { Origin, WholeRecord } from "../../server/records/rows.ts";
import type { Expectation } from "../../server/records/topic-schemas.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { ActionDialog, DialogButton } from "../ui/action.tsx";
import { Check, CopyButton, Field, Input } from "../ui/controls.tsx";
import { Notice } from "../ui/layout.tsx";
import { Loading } from "../ui/loaded.tsx";
import { openRecord, requestOf, type Typed, type TypedRecord } from "./typed-parts.ts";
import { RecordFields } from "./write-fields.tsx";
import { type Preview, usePreview } from "./write-preview.tsx";
import "./write-dialogs.css";

export interface Place {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly offset: number;
  readonly leaderEpoch?: number | undefined;
}

function targetOf(topic: string, partition: string): Target | null {
  if (topic === "" || !/^\d{0,9}$/.test(partition)) return null;
  return { topic, partition: partition === "" ? undefined : Number(partition) };
}

function PartitionField(props: { value: string; onChange: (value: string) => void }): ReactNode {
  return (
    <Field label="Partition">
      <Input inputMode="numeric" placeholder="By the key's hash" {...props} />
    </Field>
  );
}

const useSchemas = (topic: string) =>
  usePolled(["topic schemas", topic], () => api.records.schemas.$get({ query: { topic } }), {
    everyMs: false,
  });

const emptyPart = (expected: Expectation | undefined, form: "null" | "text"): Typed =>
  expected?.kind === "schema" ? { form: "schema", text: "", schema: expected.choice } : { form, text: "" };

/** `produce --schema` is easier to read and to reuse, but it cannot write every record. */
function commandOf(to: Target, { key, value, headers }: TypedRecord, preview: Preview): OttlaCommand | null {
  const { form, text, schema } = value;
  const { record, schemaId } = preview;
  const isAlone = key.form === "null" && headers.length === 0 && /^\s*\{/.test(text);
  const choice = form === "schema" && typeof schema === "object" ? schema : {};
  if (isAlone && schemaId !== null && choice.subject === `${to.topic}-value` && !choice.isInHeader)
    return encodeCommand(to, text, schemaId, choice.message);
  return record && writeCommand(to, record);
}

export function WriteDialog({ topic, onWritten }: { topic: string; onWritten: () => void }): ReactNode {
  const { data: known, isFetchedAfterMount: isKnown } = useSchemas(topic);
  const [typed, setTyped] = useState<Partial<TypedRecord>>({});
  const [partition, setPartition] = useState("");
  const record = {
    key: emptyPart(known?.key, "null"),
    value: emptyPart(known?.value, "text"),
    headers: [],
    ...typed,
  };
  const to = targetOf(topic, partition);
  const { line, ...schemas } = requestOf(record) ?? {};
  const isWaiting =
    !isKnown || [record.key, record.value].some(({ form, text }) => form === "schema" && text === "");
  const preview = usePreview(to && line && !isWaiting ? { to, record: line, ...schemas } : null);
  const run = async (): Promise<string> => {
    const report = await preview.write();
    onWritten();
    return report;
  };
  return (
    <ActionDialog
      title={`Write a record to ${topic}`}
      verb="Write"
      isWide
      run={run}
      isReady={preview.isReady}
      command={to && commandOf(to, record, preview)}
    >
      {isKnown ? (
        <RecordFields
          {...{ topic, known, record }}
          onChange={(changes) => setTyped((all) => ({ ...all, ...changes }))}
        >
          <PartitionField value={partition} onChange={setPartition} />
        </RecordFields>
      ) : (
        <Loading>Looking for the topic's schemas…</Loading>
      )}
      {preview.notices}
    </ActionDialog>
  );
}

interface ResendProps {
  readonly place: Place;
  readonly record: WholeRecord;
}

function sourceOf({ topic, topicId, partition, offset }: Place, { leaderEpoch }: WholeRecord): Place {
  return { topic, topicId, partition, offset, leaderEpoch };
}

function TransactionNotice({ record: { transaction } }: { record: WholeRecord }): ReactNode {
  if (transaction === undefined) return null;
  const isAborted = transaction === "aborted";
  return (
    <Notice
      tone="warning"
      title={`This record's transaction ${isAborted ? "was aborted" : "is still open"}.`}
    >
      The copy is part of no transaction, so every consumer receives it
      {isAborted ? "." : ", whether that one commits or not."}
    </Notice>
  );
}

function EditDialog({ place, record: original }: ResendProps): ReactNode {
  const { data: known } = useSchemas(place.topic);
  const [record, setRecord] = useState(() => openRecord(original));
  const [topic, setTopic] = useState(place.topic);
  const [partition, setPartition] = useState<string | null>(null);
  // Another key or topic has its own partition.
  const { origin } = original;
  const home = [place, origin].find((one) => one?.topic === topic);
  const hasSameKey = record.key.text === record.key.opened?.text;
  const shownPartition = partition ?? (hasSameKey ? `${home?.partition ?? ""}` : "");
  const to = targetOf(topic, shownPartition);
  const { line: changes, ...schemas } = requestOf(record) ?? {};
  const preview = usePreview(
    to && changes ? { ...sourceOf(place, original), to, changes, ...schemas } : null,
  );
  return (
    <ActionDialog
      title="Edit and resend the record"
      verb="Write"
      isWide
      run={preview.write}
      isReady={preview.isReady}
      command={to && preview.record && writeCommand(to, preview.record)}
    >
      <p>Writes a new record with the current time. What you leave as it is keeps its bytes.</p>
      <TransactionNotice record={original} />
      {origin !== null && origin.topic !== place.topic && (
        <Check
          value={topic === origin.topic}
          onChange={(isChosen) => setTopic(isChosen ? origin.topic : place.topic)}
        >
          Write it to {origin.topic}, which its headers name as its origin
        </Check>
      )}
      <RecordFields
        topic={place.topic}
        {...{ known, record }}
        onChange={(changes) => setRecord((all) => ({ ...all, ...changes }))}
      >
        <Field label="Topic">
          <Input value={topic} onChange={setTopic} />
        </Field>
        <PartitionField value={shownPartition} onChange={setPartition} />
      </RecordFields>
      {preview.notices}
    </ActionDialog>
  );
}

/** An `origin` of null proposes the record's own topic and partition. */
function CopyDialog({ place, record, origin }: ResendProps & { origin: Origin | null }): ReactNode {
  const { commandLine } = useSession();
  const [topic, setTopic] = useState((origin ?? place).topic);
  const [partition, setPartition] = useState(`${(origin ?? place).partition ?? ""}`);
  const to = targetOf(topic, partition);
  const preview = usePreview(to && { ...sourceOf(place, record), to });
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
      run={preview.write}
      command={null}
      isReady={preview.isReady}
    >
      <p>
        Copies the key, value and headers at offset {place.offset} of partition {place.partition} byte for
        byte, with the current time. The original stays.
        {origin && " The origin below comes from the record's headers, so check it."}
      </p>
      <TransactionNotice record={record} />
      <div className="fields">
        <Field label="Topic">
          <Input value={topic} onChange={setTopic} />
        </Field>
        <PartitionField value={partition} onChange={setPartition} />
      </div>
      {preview.notices}
      {pipe && (
        <div className="command">
          <code>{pipe}</code>
          <CopyButton text={pipe} label="Copy the command" />
        </div>
      )}
    </ActionDialog>
  );
}

export function ResendButtons({ place, record }: ResendProps): ReactNode {
  const { origin } = record;
  return (
    <>
      {origin && (
        <DialogButton icon="rewind" dialog={<CopyDialog place={place} record={record} origin={origin} />}>
          Write to its origin
        </DialogButton>
      )}
      <DialogButton icon="copy" dialog={<CopyDialog place={place} record={record} origin={null} />}>
        Write again
      </DialogButton>
      <DialogButton icon="edit" dialog={<EditDialog place={place} record={record} />}>
        Edit and resend
      </DialogButton>
    </>
  );
}
