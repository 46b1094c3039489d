// The states of polled data: loading, failed, and shown although it is out of date.
import { type ReactNode, useRef } from "react";
import type { Problem, ProblemKind } from "../../server/problem.ts";
import type { Reading } from "../../server/source.ts";
import { asProblem } from "../api/client.ts";
import type { Polled } from "../api/polling.ts";
import { duration } from "./amounts.ts";
import { Notice } from "./layout.tsx";
import { Text } from "./text.tsx";

const titles: Readonly<Record<ProblemKind, string>> = {
  invalid: "That did not work.",
  token: "The token is no longer valid.",
  denied: "Not allowed.",
  missing: "Not found.",
  conflict: "Not possible right now.",
  busy: "The console is busy.",
  bug: "The console ran into a bug.",
  unsupported: "Not available on this cluster.",
  unavailable: "No answer.",
};

export function ProblemNotice({ problem, actions }: { problem: Problem; actions?: ReactNode }): ReactNode {
  return (
    <Notice
      tone={problem.kind === "unsupported" ? "info" : "bad"}
      title={titles[problem.kind]}
      actions={actions}
    >
      <Text isMultiline>{problem.message}</Text>
    </Notice>
  );
}

export function Loading({ children = "Loading…" }: { children?: ReactNode }): ReactNode {
  return (
    <div className="loading" role="status">
      {children}
    </div>
  );
}

interface LoadedProps<T> {
  readonly from: Polled<Reading<T>>;
  readonly children: (data: T) => ReactNode;
}

/** Renders the data of a Source once it has arrived, and says so if it is old. */
export function Loaded<T>({ from, children }: LoadedProps<T>): ReactNode {
  // A query without data forgets its error while it polls again. The page should not flicker meanwhile.
  const lastError = useRef<unknown>(null);
  if (from.error !== null || from.data !== undefined || from.errorUpdateCount === 0)
    lastError.current = from.error;
  const failure = lastError.current === null ? null : asProblem(lastError.current);
  const isWithdrawn = failure?.kind === "denied" || failure?.kind === "missing";
  if (from.data === undefined || isWithdrawn)
    return failure ? <ProblemNotice problem={failure} /> : <Loading />;
  const problem = failure ?? from.data.problem;
  const ageMs = from.data.ageMs + (failure === null ? 0 : from.errorUpdatedAt - from.dataUpdatedAt);
  return (
    <>
      {problem !== null && (
        <Notice
          tone="warning"
          title={`This data is ${duration(Math.ceil(ageMs / 1_000) * 1_000)} old.`}
          text={problem.message}
        />
      )}
      {children(from.data.data)}
    </>
  );
}
