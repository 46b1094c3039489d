// core: what the members of an application's group exchange during a rebalance. It is JSON, so that later
// releases can add fields. Existing fields must keep their names and meanings.
import { asBuffer } from "../../../base/as-buffer.ts";
import { hashOf } from "../../plan/picture.ts";
import type { PublishedTopology } from "../../plan/published-topology.ts";
import type { QueryRoutes } from "../../queries/query-routes.ts";

/** What a member sends to the leader. */
export interface MemberInfo {
  readonly version: number;
  /** The instance id, which is kept in the state folder. */
  readonly instance: string;
  /** The topology hash. Only members with the leader's hash get tasks. */
  readonly topology: string;
  /** The address of its query server, if it has one. */
  readonly endpoint: string | null;
  /** The tasks whose state it has on disk, each with the sum of its changelog offsets. */
  readonly tasks: Readonly<Record<string, number>>;
  /** The topology as text, for `ottla streams describe`. */
  readonly picture?: string;
  /** The input topics of each sub-topology. A task has one partition of each. */
  readonly parts?: readonly (readonly string[])[];
  /** The partition counts of these topics, as far as the member has noticed them. */
  readonly partitions?: Readonly<Record<string, number>>;
}

/** What the leader sends to a member along with its partitions. */
export interface AssignmentInfo {
  readonly version: number;
  /** The leader's topology hash. */
  readonly topology: string;
  /** The tasks for which it keeps a standby replica. */
  readonly copies: readonly string[];
  /** The tasks for which it keeps a warm-up replica. It requests a rebalance once one has caught up. */
  readonly moves: readonly string[];
  /** The query server of each task's owner. */
  readonly endpoints: Readonly<Record<string, string>>;
  /** For a member with another topology: where the leader's has its tables. Null if it does not say. */
  readonly routes: QueryRoutes | null;
  /** The `viewOf` the member that this assignment was made for; null if the leader does not send it. */
  readonly view: string | null;
  /** True if it has to revoke tasks and then rejoin, so that their new owners get them. */
  readonly handsOver: boolean;
  /**
   * The leader's topology as data, for the console. Check it with `readPublishedTopology`. Only one member
   * gets it, because the coordinator stores the data of all members in one record.
   */
  readonly steps: PublishedTopology | null;
}

/** A hash of the topology and the partitions that a member knows. */
export function viewOf({ topology, partitions }: Pick<MemberInfo, "topology" | "partitions">): string {
  return hashOf(JSON.stringify([topology, partitions]));
}

/** Why an instance whose topology differs from the leader's has no tasks. */
export const otherVersionText =
  "another version of the application leads the group, and only instances of that version get tasks";

const version = 1;

export function encodeInfo(info: Omit<MemberInfo, "version">): Uint8Array {
  return Buffer.from(JSON.stringify({ version, ...info }));
}

/** Returns null if the member is not a Streams instance. */
export function decodeInfo(bytes: Uint8Array | null): MemberInfo | null {
  const read = parse(bytes) as Partial<MemberInfo> | null;
  if (typeof read?.instance !== "string" || typeof read.topology !== "string") return null;
  const { endpoint = null, tasks = {} } = read;
  return { version, ...read, endpoint, tasks } as MemberInfo;
}

export function encodeAssignment(assignmentInfo: Omit<AssignmentInfo, "version">): Uint8Array {
  return Buffer.from(JSON.stringify({ version, ...assignmentInfo }));
}

export function decodeAssignment(bytes: Uint8Array | null): AssignmentInfo {
  const read = parse(bytes) as Partial<AssignmentInfo> | null;
  return {
    version: read?.version ?? version,
    topology: read?.topology ?? "",
    copies: read?.copies ?? [],
    moves: read?.moves ?? [],
    endpoints: read?.endpoints ?? {},
    routes: read?.routes ?? null,
    view: read?.view ?? null,
    handsOver: read?.handsOver ?? false,
    steps: read?.steps ?? null,
  };
}

function parse(bytes: Uint8Array | null): unknown {
  if (bytes === null || bytes.length === 0) return null;
  try {
    return JSON.parse(asBuffer(bytes).toString("utf8"));
  } catch {
    return null;
  }
}
