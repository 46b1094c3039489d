// Shows new records as they arrive. The stream is closed while it is paused or the tab is hidden,
// and resumes after the last record that was shown.
import { type ReactNode, useEffect, useRef, useState, useSyncExternalStore } from "react";
import type { Problem } from "../../server/problem.ts";
import type { FollowLine, Positions } from "../../server/records/follow.ts";
import type { Selection } from "../../server/records/routes.ts";
import { ApiError, api, asProblem, jsonLines } from "../api/client.ts";
import { count, counted } from "../ui/amounts.ts";
import { Button } from "../ui/controls.tsx";
import { Badge, Empty } from "../ui/layout.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { withOutcomes } from "./outcomes.ts";
import { ListActions, OfflineNotice, RecordTable } from "./record-table.tsx";

const rowsMax = 1_000;

function onVisibility(onChange: () => void): () => void {
  document.addEventListener("visibilitychange", onChange);
  return () => document.removeEventListener("visibilitychange", onChange);
}

export function LiveResults({
  selection,
  partitions,
}: {
  selection: Selection;
  partitions: number;
}): ReactNode {
  const [seen, setSeen] = useState<(FollowLine & { received: number }) | null>(null);
  const [pause, setPause] = useState<"paused" | Problem | null>(null);
  const positions = useRef<Positions>(undefined);
  const isHidden = useSyncExternalStore(onVisibility, () => document.hidden);
  const isOn = pause === null && !isHidden;
  // biome-ignore lint/correctness/useExhaustiveDependencies: reconnects for new partitions.
  useEffect(() => {
    if (!isOn) return;
    const stop = new AbortController();
    const { signal } = stop;
    const follow = async (): Promise<void> => {
      const json = { ...selection, positions: positions.current };
      const response = await api.read.records.follow.$post({ json }, { init: { signal } });
      for await (const line of jsonLines<FollowLine>(response)) {
        signal.throwIfAborted();
        positions.current = line.positions;
        setSeen((before) => ({
          ...line,
          rows: withOutcomes(
            [...line.rows.toReversed(), ...(before?.rows ?? [])].slice(0, rowsMax),
            line.ended,
          ),
          received: (before?.received ?? 0) + line.rows.length,
          skipped: (before?.skipped ?? 0) + line.skipped,
          deleted: (before?.deleted ?? 0) + line.deleted,
          undecoded: (before?.undecoded ?? 0) + line.undecoded,
        }));
      }
      throw new ApiError({ kind: "unavailable", message: "The stream was cut off." });
    };
    follow().catch((error) => signal.aborted || setPause(asProblem(error)));
    return () => stop.abort();
  }, [isOn, partitions]);
  const problem = pause === "paused" ? null : pause;
  const toggle = (
    <Button isSmall icon={pause ? "play" : "pause"} onClick={() => setPause(pause ? null : "paused")}>
      {pause ? "Resume" : "Pause"}
    </Button>
  );
  if (seen === null) return problem ? <ProblemNotice problem={problem} actions={toggle} /> : <Loading />;
  const { rows, received, skipped, deleted } = seen;
  const source = { selection, topicId: seen.positions.topicId, rows };
  const notes = [
    skipped > 0 && `${count(skipped)} skipped above 100 a second`,
    deleted > 0 && `${counted(deleted, "offset")} deleted before they were read`,
    seen.undecoded > 0 && `${counted(seen.undecoded, "record")} not decoded, and so perhaps missed`,
    received > rowsMax && "the last 1,000 are kept",
  ];
  return (
    <>
      <div className="records-status row">
        <Badge tone={isOn ? "good" : "plain"}>{isOn ? "Live" : "Paused"}</Badge>
        <strong>{counted(received, "record")}</strong>
        <span className="muted">{notes.filter(Boolean).join(" · ")}</span>
        <div className="actions">
          {problem?.kind !== "missing" && toggle}
          <ListActions {...source} />
        </div>
      </div>
      {problem ? (
        <ProblemNotice problem={problem} />
      ) : (
        <OfflineNotice offline={seen.offline} title="Not readable at present:" />
      )}
      <RecordTable
        {...source}
        empty={
          <Empty icon="topics" title="No new records yet">
            They appear here as they are written.
          </Empty>
        }
      />
    </>
  );
}
