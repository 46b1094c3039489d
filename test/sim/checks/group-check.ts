// test: the committed state of the groups on all coordinators: the same at the same offset of the log, one
// owner for each partition, only offsets of processed records, and rising generations.
import type { GroupStore } from "../../../cluster/coordinator/group-store.ts";
import type { GroupImage } from "../../../cluster/coordinator/state/group-image.ts";
import { decodeAssignment } from "../../../proto/kafka/consumer-protocol.ts";
import type { GroupModel } from "../group-model.ts";
import type { CheckCounts } from "../invariants.ts";
import type { SimNode } from "../sim-node.ts";

export class GroupCheck {
  readonly #checks: CheckCounts;
  readonly #expiresGroups: boolean;
  /** The committed groups as text, by __consumer_offsets partition and offset. */
  readonly #states = new Map<string, string>();
  /** The committed end at the last check, by the store of a loaded partition. */
  readonly #checkedEnds = new WeakMap<GroupStore, number>();
  readonly #generations = new Map<string, number>();
  /** The committed end up to which generations are noted, by partition. */
  readonly #notedEnds = new Map<number, number>();
  /** Epochs of the members of the consumer protocol. */
  readonly #memberEpochs = new Map<string, number>();
  readonly #classic = new Set<string>();
  readonly #offsets = new Map<string, number>();
  #model: GroupModel | null = null;
  /** The groups whose members the model knows. */
  #modelled: ReadonlySet<string> = new Set();
  /** Partitions of __consumer_offsets that a coordinator has loaded with records in them. */
  loaded = 0;

  /** `expiresGroups`: the check for expired offsets runs, which also removes empty groups without offsets. */
  constructor(checks: CheckCounts, { expiresGroups }: { expiresGroups: boolean }) {
    this.#checks = checks;
    this.#expiresGroups = expiresGroups;
  }

  useModel(model: GroupModel, groupIds: readonly string[]): void {
    this.#model = model;
    this.#modelled = new Set(groupIds);
  }

  /** The newest offset that a coordinator has committed; -1: none. */
  committedOffset(groupId: string, topic: string, partition: number): number {
    return this.#offsets.get(`${groupId}/${topic}/${partition}`) ?? -1;
  }

  /**
   * The highest committed generation of the group, or epoch of the member; -1 if the member is not in the
   * group.
   */
  generationOf(groupId: string, memberId: string): number {
    const member = this.#memberEpochs.get(`${groupId}/${memberId}`);
    return member ?? (this.#classic.has(groupId) ? (this.#generations.get(groupId) ?? -1) : -1);
  }

  /** A member in generation `own` committed an offset; `known` was the committed generation before that. */
  accepted(groupId: string, { own, known }: { own: number; known: number }): void {
    this.#checks.hold(
      "groups: an accepted commit carries the current generation",
      own >= known,
      () => `${groupId}: accepted a commit of generation ${own}, and ${known} was current`,
    );
  }

  checkNode(node: SimNode): void {
    const groups = node.running?.brokerServer?.groups;
    if (groups === undefined) return;
    for (const { store } of groups.loadedShards()) {
      const { committedEnd } = store;
      const before = this.#checkedEnds.get(store);
      if (before === committedEnd) continue;
      if (before === undefined && committedEnd > 0) this.loaded++;
      this.#checkedEnds.set(store, committedEnd);
      this.#checkStore(node, store);
    }
  }

  #checkStore(node: SimNode, store: GroupStore): void {
    const groups = [...store.committed.values()].sort((one, other) => (one.groupId < other.groupId ? -1 : 1));
    const key = `${store.partition} at ${store.committedEnd}`;
    const text = JSON.stringify(groups, asText);
    const known = this.#states.get(key);
    this.#checks.hold(
      "groups: all coordinators have the same groups at the same offset",
      known === undefined || known === text,
      () => `partition ${key} on ${node.name} is ${text}; another coordinator had ${known}`,
    );
    this.#states.set(key, text);
    // A deposed coordinator may learn about commits late, or never.
    const isNewest = store.committedEnd >= (this.#notedEnds.get(store.partition) ?? 0);
    if (isNewest) this.#notedEnds.set(store.partition, store.committedEnd);
    for (const group of groups) {
      this.#checkOwners(group);
      if (isNewest) this.#checkGeneration(group);
      this.#checkOffsets(group, isNewest);
    }
  }

  #checkOffsets({ groupId, offsets }: GroupImage, isNewest: boolean): void {
    for (const [topic, partitions] of offsets) {
      for (const [partition, { offset }] of partitions) {
        if (isNewest) this.#offsets.set(`${groupId}/${topic}/${partition}`, offset);
        if (this.#modelled.has(groupId)) this.#model?.committed(groupId, partition, offset);
      }
    }
  }

  #checkOwners(group: GroupImage): void {
    const owners = new Map<string, string>();
    for (const [memberId, partitions] of partitionsByMember(group)) {
      for (const partition of partitions) {
        const other = owners.get(partition);
        this.#checks.hold(
          "groups: a partition has one owner",
          other === undefined || other === memberId,
          () => `${group.groupId}: ${partition} is owned by ${other} and by ${memberId}`,
        );
        owners.set(partition, memberId);
      }
    }
  }

  #checkGeneration({ groupId, classic, consumer, offsets }: GroupImage): void {
    const generation = classic?.generation ?? consumer?.epoch ?? -1;
    // It may be a new group of the same name.
    if (this.#expiresGroups && offsets.size === 0) this.#generations.delete(groupId);
    const before = this.#generations.get(groupId) ?? -1;
    if (classic !== null) this.#classic.add(groupId);
    for (const { memberId, memberEpoch } of consumer?.members.values() ?? [])
      this.#memberEpochs.set(`${groupId}/${memberId}`, memberEpoch);
    this.#checks.hold(
      "groups: generations never go back",
      generation >= before || (classic === null && consumer === null),
      () => `${groupId} went from generation ${before} to ${generation}`,
    );
    this.#generations.set(groupId, Math.max(before, generation));
  }
}

/**
 * The partitions of each member: its assignment, or in the consumer protocol also those that it has yet to
 * revoke.
 */
function* partitionsByMember({ classic, consumer }: GroupImage): Generator<[string, string[]]> {
  for (const { memberId, assignment } of classic?.members ?? []) {
    const { assignedPartitions } = decodeAssignment(assignment) ?? { assignedPartitions: [] };
    const owned = assignedPartitions.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => `${topic}-${partition}`),
    );
    yield [memberId, owned];
  }
  for (const { memberId, assigned, pendingRevocation } of consumer?.members.values() ?? []) {
    const owned = [...assigned, ...pendingRevocation].flatMap(([topicId, partitions]) =>
      partitions.map((partition) => `${topicId}-${partition}`),
    );
    yield [memberId, owned];
  }
}

/** Equal states produce equal text, even if a compacted log has their records in a different order. */
function asText(_key: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  if (Array.isArray(value) || typeof value !== "object" || value === null) return value;
  const entries = value instanceof Map ? [...value] : Object.entries(value);
  return entries.sort(([one], [other]) => (String(one) < String(other) ? -1 : 1));
}
