// core: the events that a running application reports to `onEvent`.
import type { DropReason } from "../topology/operator.ts";

export type StreamsEvent =
  /** A task starts or stops processing. Its name is its sub-topology's number and its partition: "0_3". */
  | { readonly kind: "taskStarted" | "taskEnded"; readonly task: string }
  /** A state store is being restored from its changelog. `done` and `left` count offsets. */
  | {
      readonly kind: "restoring";
      readonly topic: string;
      readonly partition: number;
      readonly done: number;
      readonly left: number;
    }
  /** A record was skipped or became a dead letter. `step` is the name of the operator. */
  | {
      readonly kind: "recordFailed";
      readonly step: string;
      readonly reason: DropReason;
      readonly topic: string;
      readonly partition: number;
      readonly offset: number;
      readonly error: Error;
    }
  /** All tasks of the instance restart from the last commit. */
  | { readonly kind: "restarted"; readonly error: Error }
  /** The commit before closing failed or timed out. Its records will be processed again. */
  | { readonly kind: "lastCommitFailed"; readonly error: Error };
