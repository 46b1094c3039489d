// shell: the groups of one partition of __consumer_offsets during one leadership: their store, the request
// handlers, and the admin operations.
import { BrokerError, type ErrorName } from "../../proto/errors.ts";
import type { ResponseOf } from "../../proto/kafka/apis.ts";
import { consumerProtocolType } from "../../proto/kafka/consumer-protocol.ts";
import { ClassicHandler } from "./classic/classic-handler.ts";
import { ConsumerHandler } from "./consumer/consumer-handler.ts";
import { consumerGroupStateOf, deleteConsumerGroup, describeConsumerGroup } from "./consumer/describe.ts";
import { CrashWatch } from "./crash-watch.ts";
import { type GroupContext, GroupStore } from "./group-store.ts";
import { OffsetHandler } from "./offsets/offset-handler.ts";
import { deleteAllOffsets } from "./offsets/offsets.ts";
import type { Shard } from "./shard/led-shards.ts";
import type { LedLog, LoadStats } from "./shard/partition-journal.ts";
import { ShareHandler } from "./share/share-handler.ts";
import type { GroupImage, WrittenRecord } from "./state/group-image.ts";
import { shareGroupStateOf } from "./state/share-image.ts";

type ListedGroup = ResponseOf<"ListGroups">["groups"][number];
type DescribedGroup = Omit<
  ResponseOf<"DescribeGroups">["groups"][number],
  "authorizedOperations" | "errorCode"
>;

export class GroupShard implements Shard {
  readonly store: GroupStore;
  readonly classic: ClassicHandler;
  readonly consumer: ConsumerHandler;
  readonly share: ShareHandler;
  readonly offsets: OffsetHandler;
  readonly crashes: CrashWatch;
  readonly #context: GroupContext;

  constructor(
    partition: number,
    log: LedLog,
    context: GroupContext,
    events: { onLoaded(stats: LoadStats): void; onEnded(reason: string): void },
  ) {
    this.#context = context;
    this.store = new GroupStore(partition, log, context, {
      onLoaded: (stats) => {
        this.classic.load();
        this.consumer.load();
        this.share.load();
        this.offsets.load();
        events.onLoaded(stats);
      },
      onUnloaded: () => {
        this.classic.unload();
        this.consumer.unload();
        this.share.unload();
        this.crashes.unload();
      },
      onEnded: events.onEnded,
    });
    this.classic = new ClassicHandler(this.store, context);
    this.consumer = new ConsumerHandler(this.store, this.classic, context);
    this.share = new ShareHandler(this.store, this.classic, context);
    this.offsets = new OffsetHandler(this.store, this.classic, context);
    this.crashes = new CrashWatch(this, context);
  }

  tick(): void {
    this.classic.tick();
    this.consumer.tick();
    this.share.tick();
    this.crashes.tick();
  }

  get hasDeadlines(): boolean {
    return (
      this.classic.hasDeadlines ||
      this.consumer.hasDeadlines ||
      this.share.hasDeadlines ||
      this.crashes.hasDeadlines
    );
  }

  /** For the requests that would make a consumer group of this id. */
  refuseShareGroup(groupId: string, error: ErrorName = "GROUP_ID_NOT_FOUND"): void {
    if (!this.share.has(groupId)) return;
    throw new BrokerError(error, `group "${groupId}" is a share group; give consumers another group id`);
  }

  /** Commits a record without effect: no classic group has an empty id. Rejects with BrokerError. */
  proveLeadership(): Promise<void> {
    return this.store.proposeWithin(this.#context.settings.offsetsCommitTimeoutMs, () => ({
      records: [{ kind: "classicGroup", groupId: "", value: null }],
      reply: undefined,
    }));
  }

  // ---- For administrators ----

  listGroups(): ListedGroup[] {
    this.store.requireLoaded();
    const listed = new Map<string, ListedGroup>();
    for (const { groupId, classic, consumer, share } of this.store.groups()) {
      if (share !== undefined) {
        const groupState = shareGroupStateOf(share);
        listed.set(groupId, { groupId, protocolType: "share", groupState, groupType: "share" });
        continue;
      }
      listed.set(
        groupId,
        consumer === null
          ? { groupId, protocolType: classic?.protocolType ?? "", groupState: "Empty", groupType: "classic" }
          : {
              groupId,
              protocolType: consumerProtocolType,
              groupState: consumerGroupStateOf(consumer),
              groupType: "consumer",
            },
      );
    }
    for (const { groupId, protocolType, state } of this.classic.activeGroups()) {
      const groupType = "classic";
      listed.set(groupId, { groupId, protocolType: protocolType ?? "", groupState: state, groupType });
    }
    return [...listed.values()];
  }

  /**
   * DescribeGroups, for classic groups. Kafka's tools expect the state "Dead" for a group that does not
   * exist, and also for a group of the consumer protocol, which they then describe with
   * `describeConsumerGroup`.
   */
  describeClassicGroup(groupId: string): DescribedGroup {
    this.store.requireLoaded();
    const group = this.classic.find(groupId);
    if (group === null) {
      const known = this.store.group(groupId);
      const hasOnlyOffsets = known !== null && known.consumer === null && known.share === undefined;
      const groupState = hasOnlyOffsets ? "Empty" : "Dead";
      return { groupId, groupState, protocolType: "", protocolData: "", members: [] };
    }
    const stableProtocol = group.state === "Stable" ? group.protocol : null;
    const noBytes = new Uint8Array(0);
    return {
      groupId,
      groupState: group.state,
      protocolType: group.protocolType ?? "",
      protocolData: stableProtocol ?? "",
      members: [...group.members.values()].map((member) => ({
        memberId: member.memberId,
        groupInstanceId: member.groupInstanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        memberMetadata: stableProtocol === null ? noBytes : member.metadataFor(stableProtocol),
        memberAssignment: stableProtocol === null ? noBytes : member.assignment,
      })),
    };
  }

  /** ConsumerGroupDescribe. */
  describeConsumerGroup(groupId: string): ReturnType<typeof describeConsumerGroup> {
    this.store.requireLoaded();
    const { settings } = this.#context;
    const group = this.store.committed.get(groupId);
    return describeConsumerGroup(group, groupId, { image: this.#context.image(), settings });
  }

  /** Deletes the group with its offsets. Rejects with GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP. */
  async deleteGroup(groupId: string): Promise<void> {
    this.store.requireLoaded();
    const classic = this.classic.find(groupId);
    if (classic === null && this.store.group(groupId) === null)
      throw new BrokerError("GROUP_ID_NOT_FOUND", `there is no group "${groupId}"`);
    if (classic !== null && classic.members.size > 0) {
      const text = `group "${groupId}" has ${classic.members.size} members; they must leave first`;
      throw new BrokerError("NON_EMPTY_GROUP", text);
    }
    const deleted = this.store.proposeWithin(this.#context.settings.offsetsCommitTimeoutMs, (groups) => ({
      records: deletionRecords(groups.get(groupId)),
      reply: undefined,
    }));
    this.classic.forget(groupId);
    await deleted;
  }
}

function deletionRecords(group: GroupImage | null): readonly WrittenRecord[] {
  if (group === null) return [];
  const { groupId } = group;
  const records: WrittenRecord[] = [...deleteAllOffsets(group), ...deleteConsumerGroup(group)];
  if (group.classic !== null) records.push({ kind: "classicGroup", groupId, value: null });
  return records;
}
