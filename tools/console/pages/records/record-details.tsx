// An opened record. It is fetched whole, since the list has only the start of its key and value.

import { type ReactNode, useEffect, useState } from "react";
import { recordCommand } from "../../commands/records.ts";
import type { Problem } from "../../server/problem.ts";
import type { Selection } from "../../server/records/routes.ts";
import type { Part, WholeRecord } from "../../server/records/rows.ts";
import { api, asProblem, json } from "../api/client.ts";
import { typeNames } from "../schemas/schema-text.tsx";
import { moment } from "../ui/amounts.ts";
import { Command } from "../ui/command.tsx";
import { Button } from "../ui/controls.tsx";
import { Badge, Notice } from "../ui/layout.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { Text, visible } from "../ui/text.tsx";
import { href } from "../ui/view.ts";
import { ColumnToggle, useFields } from "./field-columns.tsx";
import { soughtIn } from "./marks.ts";
import { PartLine, WholePart } from "./part.tsx";
import { type Place, ResendButtons } from "./write-dialogs.tsx";

const headersMax = 200;

function SchemaLink({ decoded }: { decoded: Part["decoded"] }): ReactNode {
  if (decoded === undefined || !("json" in decoded)) return null;
  const { type, id, message } = decoded;
  const badge = (
    <Badge tone={id > 0 ? "info" : "plain"}>
      {typeNames[type]}
      {id > 0 && ` id ${id}`}
    </Badge>
  );
  return (
    <>
      {id > 0 ? (
        <a href={href("schemas", { id })} title="Open the schema">
          {badge}
        </a>
      ) : (
        badge
      )}
      {message !== undefined && (
        <span className="mono muted record-header">
          <Text>{message}</Text>
        </span>
      )}
    </>
  );
}

function Warnings({ record }: { record: WholeRecord }): ReactNode {
  const { failure } = record;
  return (
    <>
      {failure !== null && (
        <Notice tone="warning" title="Failed with:">
          <Text isMultiline>{failure}</Text>
        </Notice>
      )}
      {record.transaction && (
        <Notice
          tone="warning"
          title={`Its transaction ${record.transaction === "open" ? "is open" : "was aborted"}.`}
        >
          Consumers with read_committed{" "}
          {record.transaction === "open" ? "get it only if that commits" : "never get it"}.
        </Notice>
      )}
    </>
  );
}

export function RecordDetails({ place, selection }: { place: Place; selection: Selection }): ReactNode {
  const { conditions, keyDecoder = "auto", valueDecoder = "auto" } = selection;
  const chosen = useFields();
  const { topic, topicId, partition, offset, leaderEpoch } = place;
  const [record, setRecord] = useState<WholeRecord | Problem | null>(null);
  const isLoading = record === null;
  // Not through the pages' cache, which would keep large records and fetch them again after every change.
  useEffect(() => {
    if (!isLoading) return;
    const stop = new AbortController();
    const query = {
      topic,
      topicId,
      partition: `${partition}`,
      offset: `${offset}`,
      ...(leaderEpoch !== undefined && { leaderEpoch: `${leaderEpoch}` }),
      keyDecoder,
      valueDecoder,
    };
    json(api.records.one.$get({ query }, { init: { signal: stop.signal } })).then(
      setRecord,
      (error) => stop.signal.aborted || setRecord(asProblem(error)),
    );
    return () => stop.abort();
  }, [topic, topicId, partition, offset, leaderEpoch, keyDecoder, valueDecoder, isLoading]);
  if (record === null) return <Loading />;
  if ("kind" in record)
    return (
      <ProblemNotice problem={record} actions={<Button onClick={() => setRecord(null)}>Try again</Button>} />
    );
  const { headers, timestamp } = record;
  const file = `${topic}-${partition}-${offset}`;
  const whole = (title: string, part: "key" | "value"): ReactNode => (
    <WholePart
      title={title}
      part={record[part]}
      file={`${file}-${part}.bin`}
      sought={soughtIn(conditions, part)}
      note={<SchemaLink decoded={record[part]?.decoded} />}
      action={(name) => <ColumnToggle field={{ part, name }} chosen={chosen} />}
    />
  );
  return (
    <div className="record">
      <div className="row">
        <ResendButtons place={place} record={record} />
        <Command command={recordCommand(topic, partition, offset)} />
      </div>
      <Warnings record={record} />
      {whole("Value", "value")}
      <div className="stack">
        {whole("Key", "key")}
        <div className="row">
          <strong>Time</strong>
          {timestamp >= 0 && <span className="mono">{moment(timestamp)}</span>}
          <span className="mono muted">{timestamp >= 0 ? `${timestamp} ms` : timestamp}</span>
        </div>
        <div className="row record-place">
          <strong>Partition</strong> {place.partition} <strong>Offset</strong> {place.offset}
        </div>
        <div className="row">
          <strong>Headers</strong>
          <span className="muted">
            {headers.length > headersMax
              ? `the first ${headersMax} of ${headers.length}`
              : headers.length || "none"}
          </span>
        </div>
        {headers.slice(0, headersMax).map(({ key, value }, at) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: names can repeat.
          <div key={at} className="record-header">
            {(value?.size ?? 0) > 300 ? (
              <WholePart
                title={visible(key.slice(0, 300))}
                part={value}
                file={`${file}-header-${at}.bin`}
                sought={soughtIn(conditions, { header: key })}
                note={<ColumnToggle field={{ part: "header", name: key }} chosen={chosen} />}
              />
            ) : (
              <>
                <span className="mono muted record-line">
                  <Text>{key.length > 300 ? `${key.slice(0, 300)}…` : key}</Text>
                </span>{" "}
                <PartLine part={value} sought={soughtIn(conditions, { header: key })} />
                <ColumnToggle field={{ part: "header", name: key }} chosen={chosen} />
              </>
            )}
          </div>
        ))}
      </div>
    </div>
  );
}
