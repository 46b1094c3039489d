// What `ottla failover --helm` and its pod send each other, as lines of JSON on the pod's standard streams.
import type { WatchedNode } from "../../operations/timeline/events.ts";
import type { ConnectionFlags } from "../options/connection.ts";
import type { HttpFlags } from "../options/http-access.ts";
import type { FailoverReport, Round } from "./report.ts";
import type { FailoverOptions } from "./run.ts";

/** A release as a pod sees it. */
export interface ReleaseAccess {
  readonly name: string;
  readonly nodes: readonly WatchedNode[];
  readonly flags: ConnectionFlags & HttpFlags;
}

export type RunPlan = Pick<FailoverOptions, "choice" | "strike" | "rounds" | "rate">;
export type PodAction = "prepare" | "fail" | "repair";

export type ToPod =
  | { readonly kind: "start"; readonly release: ReleaseAccess; readonly plan: RunPlan }
  | { readonly kind: "done"; readonly error: string | null }
  | { readonly kind: "interrupt" };

/** The pod waits for `done` before it requests another action. */
export type FromPod =
  // A pod of 0.5 sends no version. It would take a slow broker or a consumer for a leader to be killed.
  | { readonly kind: PodAction; readonly id: number; readonly version?: 2 }
  | { readonly kind: "progress"; readonly text: string }
  | { readonly kind: "error"; readonly text: string; readonly isUsage: boolean }
  | { readonly kind: "report"; readonly report: FailoverReport<Round> };
