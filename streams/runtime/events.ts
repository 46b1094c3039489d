// core: the events that a running application reports to `onEvent`.
import type { DropReason } from "../topology/operator.ts";

export type StreamsEvent =
  /**
   * The task works on its records from here on. `task` is the number of its sub-topology and its partition:
   * "0_3".
   */
  | { readonly kind: "taskStarted" | "taskEnded"; readonly task: string }
  /** Entries are read from a changelog. `left`: changes that are still to be read. */
  | {
      readonly kind: "restoring";
      readonly topic: string;
      readonly partition: number;
      readonly done: number;
      readonly left: number;
    }
  /** A record has no effect. Its bytes are not in the event. */
  | {
      readonly kind: "recordFailed";
      readonly step: string;
      readonly reason: DropReason;
      readonly topic: string;
      readonly partition: number;
      readonly offset: number;
      readonly error: Error;
    }
  /** Work since the last commit is done again. */
  | { readonly kind: "restarted"; readonly error: Error };
