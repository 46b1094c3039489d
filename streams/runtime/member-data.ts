// core: what the members of an application's group tell each other while they divide its tasks: JSON, so that
// a later version can add to it.

/** What a member tells the leader about itself. */
export interface MemberInfo {
  readonly version: number;
  /** Kept in its state folder. */
  readonly instance: string;
  /** Members with different topologies do not get the same tasks. */
  readonly topology: string;
  /** Where it answers queries; null: nowhere. */
  readonly endpoint: string | null;
  /** Tasks whose entries it has on disk, with the sum of its offsets in their changelogs. */
  readonly tasks: Readonly<Record<string, number>>;
  /** The operators, for `ottla streams describe`. */
  readonly picture?: string;
  /** The topics of each part: a task has one partition of each of them. */
  readonly parts?: readonly (readonly string[])[];
}

/** What the leader tells a member beside its partitions. */
export interface MemberOrders {
  readonly version: number;
  /** Of the leader. Members with another one get no tasks. */
  readonly topology: string;
  /** Tasks whose entries it should keep, too, in case their owner ends. */
  readonly copies: readonly string[];
  /**
   * Tasks that it is to get as soon as it has their entries: then it asks the group to divide the tasks anew.
   */
  readonly moves: readonly string[];
  /** By task: where queries about its entries are answered. */
  readonly endpoints: Readonly<Record<string, string>>;
}

const version = 1;

export function encodeInfo(info: Omit<MemberInfo, "version">): Uint8Array {
  return Buffer.from(JSON.stringify({ version, ...info }));
}

/** Null: it was written by something else. */
export function decodeInfo(bytes: Uint8Array | null): MemberInfo | null {
  const read = parse(bytes) as Partial<MemberInfo> | null;
  if (typeof read?.instance !== "string" || typeof read.topology !== "string") return null;
  const { endpoint = null, tasks = {} } = read;
  return { version, ...read, endpoint, tasks } as MemberInfo;
}

export function encodeOrders(orders: Omit<MemberOrders, "version">): Uint8Array {
  return Buffer.from(JSON.stringify({ version, ...orders }));
}

export function decodeOrders(bytes: Uint8Array | null): MemberOrders {
  const read = parse(bytes) as Partial<MemberOrders> | null;
  return {
    version: read?.version ?? version,
    topology: read?.topology ?? "",
    copies: read?.copies ?? [],
    moves: read?.moves ?? [],
    endpoints: read?.endpoints ?? {},
  };
}

function parse(bytes: Uint8Array | null): unknown {
  if (bytes === null || bytes.length === 0) return null;
  try {
    return JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("utf8"));
  } catch {
    return null;
  }
}
