// Previews a reset of a group's offsets, and applies exactly the previewed offsets. The server keeps
// nothing in between: the preview carries a digest of the state that it is based on.
import { createHash } from "node:crypto";
import { InputError } from "../../../../base/formats/format-error.ts";
import { timeOf } from "../../../../client/core.ts";
import type { Admin } from "../../../../client/index.ts";
import { offsetResetWarning } from "../../../../streams/inspect/application.ts";
import { parseDuration } from "../../../operations/reset/duration.ts";
import {
  currentOffsets,
  lookUpReset,
  partitionKey,
  ResetRefused,
  type ResetRequest,
  refuseLive,
  shareResetWarning,
} from "../../../operations/reset/look-up.ts";
import { offsetsIn } from "../../../operations/reset/offsets-file.ts";
import type { ResetRow, ResetTarget } from "../../../operations/reset/plan.ts";
import type { ResetChoice } from "../../commands/groups.ts";
import { digits, refuse } from "../input.ts";
import { ProblemError } from "../problem.ts";

export interface ResetPlan {
  readonly rows: readonly ResetRow[];
  readonly basis: string;
  readonly warning: string | null;
}

interface Confirmed {
  readonly group: string;
  readonly basis: string;
  readonly rows: readonly Pick<ResetRow, "topic" | "partition" | "new">[];
}

function targetOf({ to, value }: ResetChoice): ResetTarget {
  switch (to) {
    case "offset":
      return { kind: to, offset: digits()(value, "The offset") };
    case "shift":
      return { kind: to, by: digits(Number.MIN_SAFE_INTEGER)(value, "The shift") };
    case "time":
      return { kind: to, timestamp: timeOf(value) ?? refuse("The time", "like 2026-01-31T12:00:00Z") };
    case "duration": {
      const timestamp = Date.now() - (parseDuration(value) ?? Number.POSITIVE_INFINITY);
      return timestamp >= 0 ? { kind: "time", timestamp } : refuse("The duration", "like 90s, 1h30m or 2d");
    }
    case "file":
      return { kind: to, path: "" };
    default:
      return { kind: to };
  }
}

function requestOf(choice: ResetChoice): ResetRequest {
  const { group, topic, partitions, value } = choice;
  const target = targetOf(choice);
  if (target.kind !== "file") {
    const numbers =
      partitions === "" ? null : partitions.split(",").map((one) => digits()(one, "A partition"));
    return { target, topics: topic === "" ? null : [{ topic, partitions: numbers }], offsets: new Map() };
  }
  const rows = offsetsIn(value, group);
  if (rows.length === 0) refuse("The offsets", "lines of topic,partition,offset");
  const topics = rows.map((row) => ({ topic: row.topic, partitions: [row.partition] }));
  return { target, topics, offsets: new Map(rows.map((row) => [partitionKey(row), row.offset])) };
}

/** Refuses a group that has members or is gone. `basisOf` digests the present state. */
async function readBasis(
  admin: Admin,
  group: string,
): Promise<{ isShare: boolean; basisOf(rows: Confirmed["rows"]): string }> {
  const type = await refuseLive(admin, group);
  const isShare = type === "share";
  const [offsets, topics] = await Promise.all([
    currentOffsets(admin, group, isShare),
    admin.listTopics({ internal: true }),
  ]);
  if (type === null && offsets.length === 0) throw new ProblemError("missing", "The group no longer exists.");
  const basisOf = (rows: Confirmed["rows"]): string => {
    const names = new Set(rows.map(({ topic }) => topic));
    const shapes = topics.filter(({ name }) => names.has(name)).map((one) => [one.topicId, one.partitions]);
    return createHash("sha256")
      .update(JSON.stringify([group, offsets, shapes]))
      .digest("hex");
  };
  return { isShare, basisOf };
}

function asProblem(error: unknown): never {
  if (error instanceof InputError) throw new ProblemError("invalid", error.message);
  throw error instanceof ResetRefused ? new ProblemError("conflict", error.message) : error;
}

export async function previewReset(admin: Admin, choice: ResetChoice): Promise<ResetPlan> {
  try {
    const request = requestOf(choice);
    // Read first, so that a change during the look-up also invalidates the preview.
    const { isShare, basisOf } = await readBasis(admin, choice.group);
    const rows = await lookUpReset(admin, choice.group, request, isShare);
    const warning = isShare
      ? shareResetWarning.replace("all", "All")
      : await offsetResetWarning(admin, choice.group);
    return { rows, basis: basisOf(rows), warning };
  } catch (error) {
    return asProblem(error);
  }
}

export async function applyReset(admin: Admin, { group, basis, rows }: Confirmed): Promise<void> {
  const outdated = (what: string): ProblemError =>
    new ProblemError("conflict", `${what} since the preview. Nothing was reset. Check the new preview.`);
  const changes = rows.flatMap(({ topic, partition, new: offset }) =>
    offset === null ? [] : [{ topic, partition, offset }],
  );
  const { isShare, basisOf } = await readBasis(admin, group).catch(asProblem);
  if (basisOf(rows) !== basis) throw outdated("The group's offsets or topics have changed");
  // A consumer that finds its offset deleted follows auto.offset.reset, and may skip to the end.
  const topics = [...new Set(changes.map(({ topic }) => topic))];
  const found = await Promise.all(topics.map((topic) => admin.listOffsets({ topic, at: "earliest" })));
  const starts = new Map(found.flat().map((row) => [partitionKey(row), row.offset]));
  if (changes.some((row) => row.offset < (starts.get(partitionKey(row)) ?? 0)))
    throw outdated("Records at the new offsets have been deleted");
  await admin[isShare ? "alterShareGroupOffsets" : "alterGroupOffsets"](group, changes);
}
