// Runs a search request by request, and says how much of the range it has read.
import { type ReactNode, useEffect, useRef, useState } from "react";
import type { Problem } from "../../server/problem.ts";
import type { SearchQuery } from "../../server/records/routes.ts";
import type { SearchLine } from "../../server/records/search.ts";
import { ApiError, api, asProblem, jsonLines } from "../api/client.ts";
import { about, bytes, count, counted } from "../ui/amounts.ts";
import { Button } from "../ui/controls.tsx";
import { Empty, Notice } from "../ui/layout.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { Text } from "../ui/text.tsx";
import { ListActions, OfflineNotice, RecordTable } from "./record-table.tsx";

/** The sums of all requests so far. */
type Found = Omit<SearchLine, "cursor"> & {
  readonly cursor?: SearchLine["cursor"];
  readonly matches: number;
};

const nothing: Found = {
  rows: [],
  matches: 0,
  scanned: 0,
  bytes: 0,
  left: 0,
  deleted: 0,
  undecoded: 0,
  undecodedProblem: null,
  held: 0,
  leftOut: [],
  offline: [],
  reason: null,
};

/** With one more request, the list still fits a download. */
const rowsMax = 9_500;

function added(before: Found, latest: Found, line: SearchLine): Found {
  return {
    ...line,
    rows: line.rows.length > 0 ? [...latest.rows, ...line.rows] : latest.rows,
    matches: latest.matches + line.rows.length,
    scanned: before.scanned + line.scanned,
    bytes: before.bytes + line.bytes,
    deleted: before.deleted + line.deleted,
    undecoded: before.undecoded + line.undecoded,
    undecodedProblem: before.undecodedProblem ?? line.undecodedProblem,
    held: before.held + line.held,
    leftOut: [...before.leftOut, ...line.leftOut],
  };
}

function useSearch(query: SearchQuery) {
  const [found, setFound] = useState(nothing);
  const [state, setState] = useState<"running" | "resting" | Problem>("running");
  const running = useRef<AbortController>(null);
  const stop = (): void => {
    running.current?.abort();
    setState("resting");
  };
  const run = async (start: Found, isToEnd: boolean): Promise<void> => {
    running.current?.abort();
    const { signal } = (running.current = new AbortController());
    setState("running");
    try {
      let latest = start.rows.length < rowsMax ? start : { ...start, rows: [] };
      do {
        const before = (latest = { ...latest, reason: null });
        const json = { ...query, cursor: before.cursor, matchesMax: isToEnd ? 500 : 100 };
        const response = await api.read.records.search.$post({ json }, { init: { signal } });
        for await (const line of jsonLines<SearchLine>(response)) {
          signal.throwIfAborted();
          latest = added(before, latest, line);
          setFound(latest);
        }
        if (latest.reason === null)
          throw new ApiError({ kind: "unavailable", message: "The search was cut off." });
      } while (isToEnd && latest.left > 0 && latest.reason !== "offline" && latest.rows.length < rowsMax);
      if (!signal.aborted) setState("resting");
    } catch (error) {
      if (!signal.aborted) setState(asProblem(error));
    }
  };
  // biome-ignore lint/correctness/useExhaustiveDependencies: another query mounts it again.
  useEffect(() => {
    void run(nothing, false);
    return () => running.current?.abort();
  }, []);
  return { found, state, stop, resume: (isToEnd: boolean) => void run(found, isToEnd) };
}

const reasons = {
  matches: "Page full",
  bytes: "Paused at the limit of 64 MiB",
  ms: "Paused at the limit of 5 s",
};

const isUnreadable = ({ scanned, leftOut, offline }: Found): boolean =>
  scanned === 0 && leftOut.length + offline.length > 0;

function summary(found: Found, isFiltered: boolean, hasFailed: boolean): string {
  const { matches, scanned, left, leftOut } = found;
  if (isUnreadable(found) || (hasFailed && scanned === 0)) return "Nothing could be read";
  const read =
    left > 0 ? `${count(scanned)} of about ${about(scanned + left)} records` : counted(scanned, "record");
  const text = isFiltered ? `${counted(matches, "match", "matches")} in ${read}` : read;
  return leftOut.length > 0 ? `${text}, without ${counted(leftOut.length, "partition")}` : text;
}

export function SearchResults({ query }: { query: SearchQuery }): ReactNode {
  const { found, state, stop, resume } = useSearch(query);
  const { rows, cursor, left, scanned, reason, held, deleted, leftOut } = found;
  const problem = typeof state === "object" ? state : null;
  const retry = <Button onClick={() => resume(false)}>Try again</Button>;
  if (cursor === undefined)
    return problem ? <ProblemNotice problem={problem} actions={retry} /> : <Loading />;
  const isFiltered = query.conditions!.length > 0;
  const isWhole = left === 0 && held + deleted + found.undecoded + leftOut.length === 0 && !query.isByKeyHash;
  const why = state === "resting" && reasons[reason as keyof typeof reasons];
  const empty =
    state === "running" ? (
      <Loading>Searching…</Loading>
    ) : isUnreadable(found) ? (
      <Empty icon="search" title="Partitions are unavailable">
        They may hold records. Search again when their leaders are back.
      </Empty>
    ) : !isWhole ? (
      <Empty icon="search" title="Nothing found in the part that was read">
        {query.isByKeyHash &&
          "Only the key's hash partition is searched. Other partitioners put keys elsewhere."}
      </Empty>
    ) : scanned > 0 ? (
      <Empty icon="search" title="No match">
        The whole range was read.
      </Empty>
    ) : (
      <Empty icon="topics" title="No records">
        Write a record, or choose another start or other partitions.
      </Empty>
    );
  return (
    <>
      <div className="records-status row">
        <strong role="status">{summary(found, isFiltered, problem !== null)}</strong>
        {left > 0 && <progress aria-label="Read" value={scanned} max={scanned + left} />}
        <span className="muted">{[why, `${bytes(found.bytes)} read`].filter(Boolean).join(" · ")}</span>
        <div className="actions">
          {state === "running" && (
            <Button isSmall aria-busy onClick={stop}>
              Stop
            </Button>
          )}
          {state !== "running" && left > 0 && problem?.kind !== "missing" && (
            <>
              <Button isSmall onClick={() => resume(false)}>
                {rows.length < rowsMax ? "Continue" : "Clear the list and continue"}
              </Button>
              {rows.length < rowsMax && (
                <Button isSmall onClick={() => resume(true)}>
                  Continue to the end
                </Button>
              )}
            </>
          )}
          <ListActions selection={query} topicId={cursor.topicId} rows={rows} />
        </div>
      </div>
      {problem && <ProblemNotice problem={problem} />}
      <OfflineNotice offline={leftOut} title="Left out of this search:" />
      {!problem && <OfflineNotice offline={found.offline} title="Not readable at present:" />}
      {held > 0 && (
        <Notice tone="info" title="A transaction is open.">
          It holds back the last {counted(held, "offset")}, which this search does not include.
        </Notice>
      )}
      {found.undecoded > 0 && (
        <Notice tone="warning" title={`${counted(found.undecoded, "record")} could not be decoded.`}>
          Only the stored bytes were searched, and did not match. The first record's{" "}
          <Text>{found.undecodedProblem ?? ""}</Text>.
        </Notice>
      )}
      {deleted > 0 && (
        <Notice tone="warning" title="Records were deleted during the search.">
          {counted(deleted, "offset")} could not be read.
        </Notice>
      )}
      <RecordTable selection={query} topicId={cursor.topicId} rows={rows} empty={empty} />
    </>
  );
}
