// adapter: an opened record. It is fetched whole, since the list has only the start of its key and value.

import { type ReactNode, useEffect, useState } from "react";
import { recordCommand } from "../../commands/records.ts";
import type { Problem } from "../../server/problem.ts";
import type { WholeRecord } from "../../server/records/rows.ts";
import { api, asProblem, json } from "../api/client.ts";
import { DialogButton } from "../ui/action.tsx";
import { moment } from "../ui/amounts.ts";
import { Command } from "../ui/command.tsx";
import { Button } from "../ui/controls.tsx";
import { Notice } from "../ui/layout.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { Text, visible } from "../ui/text.tsx";
import { PartLine, WholePart } from "./part.tsx";
import { CopyDialog, type Place } from "./write-dialogs.tsx";

const headersMax = 200;

export function RecordDetails({ place }: { place: Place }): ReactNode {
  const { topic, topicId, partition, offset } = place;
  const [record, setRecord] = useState<WholeRecord | Problem | null>(null);
  const isLoading = record === null;
  // Not through the pages' cache, which would keep large records and fetch them again after every change.
  useEffect(() => {
    if (!isLoading) return;
    const stop = new AbortController();
    const query = { topic, topicId, partition: `${partition}`, offset: `${offset}` };
    json(api.records.one.$get({ query }, { init: { signal: stop.signal } })).then(
      setRecord,
      (error) => stop.signal.aborted || setRecord(asProblem(error)),
    );
    return () => stop.abort();
  }, [topic, topicId, partition, offset, isLoading]);
  if (record === null) return <Loading />;
  if ("kind" in record)
    return (
      <ProblemNotice problem={record} actions={<Button onClick={() => setRecord(null)}>Try again</Button>} />
    );
  const { headers, origin, failure, timestamp } = record;
  const file = `${topic}-${partition}-${offset}`;
  return (
    <div className="record">
      <div className="row">
        {origin && (
          <DialogButton
            icon="rewind"
            dialog={(close) => <CopyDialog place={place} record={record} origin={origin} onClose={close} />}
          >
            Write to its origin
          </DialogButton>
        )}
        <DialogButton
          icon="copy"
          dialog={(close) => <CopyDialog place={place} record={record} origin={null} onClose={close} />}
        >
          Write again
        </DialogButton>
        <Command command={recordCommand(topic, partition, offset)} />
      </div>
      {failure !== null && (
        <Notice tone="warning" title="Failed with:">
          <Text isMultiline>{failure}</Text>
        </Notice>
      )}
      <WholePart title="Value" part={record.value} file={`${file}-value.bin`} />
      <div className="stack">
        <WholePart title="Key" part={record.key} file={`${file}-key.bin`} />
        <div className="row">
          <strong>Time</strong>
          {timestamp >= 0 && moment(timestamp)}
          <span className="mono muted">{timestamp}</span>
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
              <WholePart title={visible(key.slice(0, 300))} part={value} file={`${file}-header-${at}.bin`} />
            ) : (
              <>
                <span className="mono muted record-line">
                  <Text>{key.length > 300 ? `${key.slice(0, 300)}…` : key}</Text>
                </span>{" "}
                <PartLine part={value} />
              </>
            )}
          </div>
        ))}
      </div>
    </div>
  );
}
