// Asks the server what a dialog would write, and has the user confirm a record that could stop the
// topic's consumers.
import { type ReactNode, useEffect, useState } from "react";
import type { Problem } from "../../server/problem.ts";
import type { CopyRequest, WriteRequest } from "../../server/records/write-routes.ts";
import { api, asProblem, json } from "../api/client.ts";
import { Button, Check } from "../ui/controls.tsx";
import { Notice } from "../ui/layout.tsx";
import { ProblemNotice } from "../ui/loaded.tsx";
import { Text } from "../ui/text.tsx";

interface PreviewResponse {
  readonly requestKey: string;
  readonly record?: object | null;
  readonly schemaId?: number | null;
  readonly doubts?: readonly string[];
  readonly problem?: Problem;
}

export interface Preview {
  readonly isReady: boolean;
  /** The record's line, once it is known. */
  readonly record: object | null;
  /** The id of the value's schema. */
  readonly schemaId: number | null;
  readonly notices: ReactNode;
  /** Writes the record, and resolves with a confirmation to show. */
  write(): Promise<string>;
}

const typingMs = 250;

/** `request` is null while the fields do not make one. */
export function usePreview(request: WriteRequest | CopyRequest | null): Preview {
  const [response, setResponse] = useState<PreviewResponse | null>(null);
  const [confirmed, setConfirmed] = useState<string | null>(null);
  const [attempt, setAttempt] = useState(0);
  const requestKey = `${attempt} ${JSON.stringify(request)}`;
  // biome-ignore lint/correctness/useExhaustiveDependencies: `requestKey` stands for the request.
  useEffect(() => {
    if (request === null) return;
    const stop = new AbortController();
    const options = { init: { signal: stop.signal } };
    const { write, copy } = api.read.records;
    const fetchPreview = async (): Promise<void> => {
      const call =
        "record" in request
          ? write.$post({ json: request }, options)
          : copy.$post({ json: request }, options);
      const result = await json(call).catch((error) => ({ problem: asProblem(error) }));
      if (!stop.signal.aborted) setResponse({ requestKey, ...result });
    };
    const timer = setTimeout(fetchPreview, typingMs);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [requestKey]);
  const doubts = response?.doubts?.join("\n") ?? "";
  const isConfirmed = confirmed === doubts;
  const isCurrent = response?.requestKey === requestKey && response.problem === undefined;
  const again = (): void => setAttempt(attempt + 1);
  const write = async (): Promise<string> => {
    const given = { ...request!, isConfirmed };
    const call =
      "record" in given ? api.records.write.$post({ json: given }) : api.records.copy.$post({ json: given });
    const { topic, partition, offset } = await json(call).catch((error) => {
      // The topic may have got a schema since the preview.
      if (asProblem(error).kind === "conflict") again();
      throw error;
    });
    return `Wrote the record to ${topic}, partition ${partition}${offset < 0 ? "" : `, offset ${offset}`}.`;
  };
  const notices = request !== null && (
    <>
      {response?.problem && (
        <ProblemNotice
          problem={response.problem}
          actions={response.problem.kind !== "invalid" && <Button onClick={again}>Try again</Button>}
        />
      )}
      {doubts !== "" && (
        <>
          <Notice tone="warning" title="This record can mislead or stop the topic's consumers.">
            <Text isMultiline>{doubts}</Text>
          </Notice>
          <Check value={isConfirmed} onChange={(isOn) => setConfirmed(isOn ? doubts : null)}>
            Write these bytes anyway
          </Check>
        </>
      )}
    </>
  );
  const record = (request !== null && response?.record) || null;
  const schemaId = (record && response?.schemaId) ?? null;
  return { isReady: isCurrent && (doubts === "" || isConfirmed), record, schemaId, notices, write };
}
