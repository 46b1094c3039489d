// core: what a task reports to outside observers, in the field `d` of the metadata that it commits anyway. No
// instance reads it, and it is added only where there is room, so it never displaces what a restore needs.
import { hashOf } from "../../plan/picture.ts";
import { fieldsOf, metadataBytesMax } from "./commit-metadata.ts";

export type DropCount = readonly [step: string, reason: string, count: number];

export interface TaskNote {
  /** Such as "0_3". */
  readonly task: string;
  /** The `memberMark` of the member that committed it. */
  readonly member: string;
  /** When the task started on that member, by its clock. The counts begin there. */
  readonly sinceMs: number;
  /** Null if there are too many to commit. */
  readonly drops: readonly DropCount[] | null;
}

const noteBytesMax = 1_000;
/** The coordinator writes a commit as one batch, whose size is limited. */
const commitBytesMax = 64_000;

export const memberMark = (memberId: string): string => hashOf(memberId);

/** `metadata` is the result of `encodeMetadata`, for one of the `offsets` of a commit. */
export function withNote(metadata: string, { task, member, sinceMs, drops }: TaskNote, offsets = 1): string {
  const room = Math.min(
    noteBytesMax,
    commitBytesMax / offsets,
    metadataBytesMax - Buffer.byteLength(metadata),
  );
  for (const counts of [drops, null]) {
    const field = `,"d":${JSON.stringify([task, member, sinceMs, counts])}`;
    if (Buffer.byteLength(field) <= room) return `${metadata.slice(0, -1)}${field}}`;
  }
  return metadata;
}

export function withoutNote(metadata: string): string {
  return JSON.stringify({ ...JSON.parse(metadata), d: undefined });
}

function isDropCount(value: unknown): boolean {
  if (!Array.isArray(value)) return false;
  const [step, reason, count] = value;
  return typeof step === "string" && typeof reason === "string" && Number.isSafeInteger(count) && count >= 0;
}

/** Null if an earlier release or another program has committed the metadata. */
export function noteOf(metadata: string): TaskNote | null {
  const { d } = fieldsOf(metadata);
  const [task, member, sinceMs, drops] = Array.isArray(d) ? d : [];
  if (typeof task !== "string" || !/^\d{1,6}_\d{1,9}$/.test(task)) return null;
  if (typeof member !== "string" || !Number.isFinite(sinceMs)) return null;
  return { task, member, sinceMs, drops: Array.isArray(drops) && drops.every(isDropCount) ? drops : null };
}
