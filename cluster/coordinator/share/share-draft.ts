// core: the changes that one request makes to a share group: heartbeats, and the operations on its offsets.
import { limits } from "../../../base/limits.ts";
import type { Uuid } from "../../../base/uuid.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { RequestOf } from "../../../proto/kafka/apis.ts";
import type { ShareState } from "../../../proto/peer/peer-api.ts";
import { closingEpoch, memberIdLengthMax, openingEpoch } from "../../../proto/share.ts";
import { topicNameLengthMax } from "../../../proto/topic-name.ts";
import { findTopic, type MetadataImage, type TopicImage } from "../../metadata/image.ts";
import {
  emptyShareGroup,
  replayShareRecord,
  type ShareGroupImage,
  type ShareMember,
  type ShareRecord,
} from "../state/share-image.ts";
import type { ShareAssignments } from "./assignor.ts";
import { deletePages, deleteStates, newShareState, stateRecord, unknown, wholeState } from "./states.ts";

type Heartbeat = RequestOf<"ShareGroupHeartbeat">;

export interface ShareTarget {
  readonly epoch: number;
  readonly assignments: ShareAssignments;
}

interface HeartbeatContext {
  readonly clientId: string;
  readonly clientHost: string;
  readonly groupSizeMax: number;
  /** `isUrgent`: the member has a new subscription, so an older assignment will not do. */
  target(group: ShareGroupImage, isUrgent: boolean): ShareTarget;
}

export interface HeartbeatResult {
  readonly memberEpoch: number;
  /** Null if the member knows it already. */
  readonly assignment: ShareMember["assignment"] | null;
}

/** All methods throw BrokerError, after which the draft must be dropped. */
export class ShareDraft {
  readonly records: ShareRecord[] = [];
  /** Higher than that of any earlier state of the group, even a deleted one. */
  readonly stateEpoch: number;
  readonly #groupId: string;
  readonly #image: MetadataImage;
  readonly #owned = new Set<object>();
  #group: ShareGroupImage | undefined;

  constructor(groupId: string, group: ShareGroupImage | undefined, image: MetadataImage, stateEpoch: number) {
    this.#groupId = groupId;
    this.#group = group;
    this.#image = image;
    this.stateEpoch = stateEpoch;
  }

  get group(): ShareGroupImage {
    return this.#group ?? emptyShareGroup;
  }

  // ---- Members ----

  heartbeat(request: Heartbeat, context: HeartbeatContext): HeartbeatResult {
    checkHeartbeat(request);
    const { memberId, memberEpoch } = request;
    const known = this.#admit(request, context.groupSizeMax);
    if (memberEpoch === closingEpoch) {
      this.removeMember(memberId);
      return { memberEpoch, assignment: null };
    }
    const given = request.subscribedTopicNames;
    const subscribedTopicNames = given === null ? known!.subscribedTopicNames : [...new Set(given)].sort();
    const isNewSubscription = !isSame(subscribedTopicNames, known?.subscribedTopicNames);
    this.dropDeletedTopics();
    for (const name of subscribedTopicNames) this.#addPartitions(findTopic(this.#image, name));
    if (isNewSubscription || this.records.length > 0) this.#raiseEpoch();
    const described: ShareMember = {
      ...(known ?? {
        memberEpoch: 0,
        previousMemberEpoch: 0,
        assignment: [],
        wantsAllPartitions: request.wantsAllPartitions,
      }),
      rackId: request.rackId ?? known?.rackId ?? null,
      clientId: context.clientId,
      clientHost: context.clientHost,
      subscribedTopicNames,
    };
    const { members } = this.group;
    const withMember = isNewSubscription ? new Map(members).set(memberId, described) : members;
    const { epoch, assignments } = context.target({ ...this.group, members: withMember }, isNewSubscription);
    const assignment = assignments.get(memberId) ?? [];
    const isCurrent = epoch === described.memberEpoch && isSame(assignment, described.assignment);
    // The previous epoch is the one that the member has shown, however many responses it then misses.
    const previousMemberEpoch = memberEpoch === epoch ? described.previousMemberEpoch : memberEpoch;
    const value = { ...described, memberEpoch: epoch, previousMemberEpoch, assignment };
    if (!isCurrent || !isSame(described, known))
      this.#add({ kind: "shareMember", groupId: this.#groupId, memberId, value });
    const isKnown =
      given === null && memberEpoch === known?.memberEpoch && isSame(assignment, known.assignment);
    return { memberEpoch: epoch, assignment: isKnown ? null : assignment };
  }

  removeMember(memberId: string): void {
    if (!this.group.members.has(memberId)) return;
    this.#add({ kind: "shareMember", groupId: this.#groupId, memberId, value: null });
    this.#raiseEpoch();
  }

  /** Returns the member, unless it is new. */
  #admit({ memberId, memberEpoch }: Heartbeat, groupSizeMax: number): ShareMember | undefined {
    const { members } = this.group;
    const known = members.get(memberId);
    const name = `share group "${this.#groupId}"`;
    if (memberEpoch === openingEpoch) {
      if (known !== undefined || members.size < groupSizeMax) return known;
      const text = `${name} has ${members.size} members; stop some, or raise group.share.max.size`;
      throw new BrokerError("GROUP_MAX_SIZE_REACHED", text);
    }
    this.requireGroup();
    if (known === undefined)
      throw new BrokerError("UNKNOWN_MEMBER_ID", `${name} has no member ${memberId}; join again`);
    if ([closingEpoch, known.memberEpoch, known.previousMemberEpoch].includes(memberEpoch)) return known;
    const text = `member ${memberId} has epoch ${known.memberEpoch}, not ${memberEpoch}; join again`;
    throw new BrokerError("FENCED_MEMBER_EPOCH", text);
  }

  // ---- Offsets ----

  /**
   * share.auto.offset.reset applies only to the partitions that exist when the group first subscribes. All
   * records of a later partition or topic were written for this group, so it reads those from the beginning.
   */
  #addPartitions(topic: TopicImage | undefined): void {
    const { states, members } = this.group;
    const known = topic === undefined ? 0 : (states.get(topic.topicId)?.size ?? 0);
    if (topic === undefined || known >= topic.partitions.length) return;
    const isLater =
      known > 0 || members.values().some((one) => one.subscribedTopicNames.includes(topic.name));
    const count = states.values().reduce((sum, { size }) => sum + size, topic.partitions.length);
    if (!isLater && count > limits.sharePartitionsPerGroupMax) {
      const text =
        `with topic "${topic.name}", share group "${this.#groupId}" would have ${count} partitions; ` +
        `at most ${limits.sharePartitionsPerGroupMax} are allowed, so use several groups`;
      throw new BrokerError("INVALID_REQUEST", text);
    }
    for (const at of topic.partitions.slice(known))
      this.#add(stateRecord(this.#groupId, newShareState(at, this.stateEpoch, isLater ? 0 : unknown)));
  }

  /** Creates the group if necessary. The offsets below `end` are finished, except for `ranges`. */
  setProgress(
    topic: TopicImage,
    partition: number,
    { end, ranges }: Pick<ShareState, "end" | "ranges">,
  ): void {
    if (this.records.length === 0) this.#raiseEpoch();
    this.#addPartitions(topic);
    const at = topic.partitions[partition]!;
    const logEpoch = end === unknown ? unknown : at.leaderEpoch;
    this.#replace({ ...newShareState(at, this.stateEpoch, end), logEpoch, ranges });
  }

  /** Moves a partition's delayed records into its state, where older releases find them. */
  foldPages(topicId: Uuid, partition: number): void {
    const state = this.group.states.get(topicId)?.get(partition);
    // The new epoch makes the leader load the state again.
    if (state !== undefined) this.#replace({ ...wholeState(this.group, state), stateEpoch: this.stateEpoch });
  }

  #replace(state: ShareState): void {
    for (const record of deletePages(this.#groupId, this.group, state)) this.#add(record);
    this.#add(stateRecord(this.#groupId, state));
  }

  dropTopics(isDropped: (topicId: Uuid) => boolean): void {
    const records = deleteStates(this.#groupId, this.group, isDropped);
    for (const record of records) this.#add(record);
    if (records.length > 0) this.#raiseEpoch();
  }

  dropDeletedTopics(): void {
    this.dropTopics((topicId) => !this.#image.topics.has(topicId));
  }

  deleteGroup(): void {
    this.dropTopics(() => true);
    this.#add({ kind: "shareGroup", groupId: this.#groupId, value: null });
  }

  requireGroup(): void {
    if (this.#group === undefined) throw noShareGroup(this.#groupId);
  }

  requireEmpty(): void {
    const { size } = this.group.members;
    if (size === 0) return;
    const text = `share group "${this.#groupId}" has ${size} members; they must leave first`;
    throw new BrokerError("NON_EMPTY_GROUP", text);
  }

  #raiseEpoch(): void {
    this.#add({ kind: "shareGroup", groupId: this.#groupId, value: { epoch: this.group.epoch + 1 } });
  }

  #add(record: ShareRecord): void {
    this.records.push(record);
    this.#group = replayShareRecord(this.#group, record, this.#owned);
  }
}

export function noShareGroup(groupId: string): BrokerError {
  return new BrokerError("GROUP_ID_NOT_FOUND", `there is no share group "${groupId}"`);
}

function isSame(one: unknown, other: unknown): boolean {
  return one === other || JSON.stringify(one) === JSON.stringify(other);
}

function checkHeartbeat({ memberId, memberEpoch, rackId, subscribedTopicNames: names }: Heartbeat): void {
  const require = (isValid: boolean, text: string): void => {
    if (!isValid) throw new BrokerError("INVALID_REQUEST", text);
  };
  const hasLength = (text: string, max: number): boolean => text.trim() !== "" && text.length <= max;
  const { groupTextCharactersMax: rackMax, shareTopicsPerMemberMax: topicsMax } = limits;
  require(hasLength(memberId, memberIdLengthMax), `a member id has 1 to ${memberIdLengthMax} characters`);
  require(rackId === null || hasLength(rackId, rackMax), `a rack id has 1 to ${rackMax} characters`);
  require(memberEpoch >= closingEpoch, `the member epoch is ${memberEpoch}; it must be -1 or more`);
  require(memberEpoch !== openingEpoch ||
    Boolean(names?.length), "a member must join with at least one topic");
  require((names?.length ?? 0) <= topicsMax, `a member can subscribe to at most ${topicsMax} topics`);
  require(!names?.some(
    ({ length }) => length > topicNameLengthMax,
  ), "a topic name has at most 249 characters");
}
