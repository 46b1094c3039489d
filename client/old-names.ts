// port: the names that public types had in earlier releases.
import type { BatchInfo, FailedRecordInfo } from "./events.ts";
import type { AssignorInput, PreviousAssignment } from "./group/assignors/assignor.ts";
import type { PartitionContext } from "./producer/producer-options.ts";
import type { HandlerBatch } from "./run/run-options.ts";

/** @deprecated Use `BatchInfo`. */
export type BatchTold = BatchInfo;

/** @deprecated Use `FailedRecordInfo`. */
export type FailedRecordTold = FailedRecordInfo;

/** @deprecated Use `HandlerBatch`. */
export type HandedBatch<R> = HandlerBatch<R>;

/** @deprecated Use `PartitionContext`. */
export type PartitionQuestion = PartitionContext;

/** @deprecated Use `AssignorInput`. */
export type AssignorQuestion = AssignorInput;

/** @deprecated Use `PreviousAssignment`. */
export type AssignorPast = PreviousAssignment;
