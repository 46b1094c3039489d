// shell: fetches and commits a group's offsets, retrying transient errors. Only one commit is in flight at a
// time, so an older one never arrives after a newer one.
import { limits } from "../../base/limits.ts";
import { Mailbox } from "../../base/mailbox.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { listOffsetsAt } from "../cluster/list-offsets.ts";
import { brokerError, ClientError, hasBrokerCode } from "../errors.ts";
import type { Sleeper } from "../timers.ts";
import { groupByTopic, type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import type { CommitGuard, TopicFaults } from "./commit-guard.ts";
import type { CoordinatorConnection } from "./coordinator-connection.ts";
import {
  actionFor,
  actionForFailure,
  type ErrorAction,
  type MemberIdentity,
  noAction,
} from "./membership.ts";
import { type CommitEntry, type CommittedOffset, commitTopics, withoutMarks } from "./offset-commit.ts";
import { isOfEarlierTopic, withoutMark } from "./start-mark.ts";
import type { TopicLookup } from "./topic-lookup.ts";

/** First version of OffsetFetch that returns all offsets of a group. */
const allOffsetsFrom = 2;

interface CommittedOffsetsDeps {
  readonly env: ClientEnv;
  readonly coordinator: CoordinatorConnection;
  readonly sleeper: Sleeper;
  readonly identity: () => MemberIdentity;
  /** See `ClassicMembership.awaitsGeneration`. */
  readonly awaitsGeneration: () => boolean;
  readonly groupId: string;
  readonly guard: CommitGuard;
  readonly topics: TopicLookup;
}

interface RetryOptions {
  readonly timeoutMs: number;
  /** Checked before each retry. */
  readonly shouldContinue?: () => boolean;
}

export interface CommitOptions extends RetryOptions {
  /**
   * True if the offsets are those at the time of the call. A retry then leaves out partitions that a later
   * call has committed meanwhile. False if each attempt commits the offsets of its own time.
   */
  readonly isFixed: boolean;
  /**
   * With `isFixed`: whether the entry is sent although a later automatic commit has stored that offset. An
   * automatic commit covers only processed records, so it can be behind an earlier explicit one.
   */
  readonly outranksAutomatic?: (entry: CommitEntry, automaticOffset: number) => boolean;
  /** The brokers have these entries. Called before the next commit chooses its own. */
  readonly onCommitted: (entries: readonly CommitEntry[]) => void;
  /** The commit was refused because the member has another generation or epoch now, or must get one. */
  readonly onRefused: (action: ErrorAction) => void;
}

/** The sequence numbers of a partition's latest commits. */
interface LastCommits {
  readonly fixed?: number;
  readonly automatic?: { readonly number: number; readonly offset: number };
}

export class CommittedOffsets {
  readonly #deps: CommittedOffsetsDeps;
  readonly #queue = new Mailbox({ name: "offset commits", sizeMax: limits.commitsWaitingMax });
  #commits = 0;
  /** Number of commits with `isFixed` that are not done yet. */
  #fixedCommits = 0;
  /** While there are such commits: the last commits of each partition. */
  readonly #lastCommits = new Map<string, LastCommits>();
  readonly #resetToEarliest = new Set<string>();

  constructor(deps: CommittedOffsetsDeps) {
    this.#deps = deps;
  }

  /**
   * Returns offsets keyed by partition, with null where none is committed. If `partitions` is null, returns
   * all of the group's offsets. Rejects with BrokerError, or with ClientError TIMED_OUT whose cause is the
   * last error.
   */
  async fetch(
    partitions: readonly TopicPartition[] | null,
    options: RetryOptions,
  ): Promise<Map<string, CommittedOffset | null>> {
    const found = new Map<string, CommittedOffset | null>();
    await this.#retry("fetch committed offsets", options, async () => {
      const left = partitions?.filter((partition) => !found.has(topicPartitionKey(partition))) ?? null;
      const action = left?.length === 0 ? noAction : await this.#fetchOnce(left, found);
      // The next heartbeat shows whether the member is lost. Until then the fetch is repeated.
      return action.kind === "lost" ? { kind: "staleEpoch", error: action.error } : action;
    });
    return found;
  }

  /** Whether the last fetch found the offset -2, which is what kafkajs stores for a reset to the start. */
  isResetToEarliest(partition: TopicPartition): boolean {
    return this.#resetToEarliest.has(topicPartitionKey(partition));
  }

  /** The group's offsets in every topic. Rejects like `fetch`. */
  async fetchAll(options: RetryOptions): Promise<CommittedOffset[]> {
    const found = await this.fetch(null, options);
    return [...found.values()].filter((committed) => committed !== null);
  }

  /** See `TopicLookup.idsAt`. Rejects like `fetch`. */
  async topicIds(
    names: ReadonlySet<string>,
    options: RetryOptions,
  ): Promise<ReadonlyMap<string, Uuid | null>> {
    const { topics, coordinator } = this.#deps;
    let ids = new Map<string, Uuid | null>();
    if (names.size === 0) return ids;
    await this.#retry("look up the topics", options, async () => {
      try {
        ids = await topics.idsAt(coordinator, names);
        return noAction;
      } catch (error) {
        return actionForFailure(error);
      }
    });
    return ids;
  }

  /** Null if the offset was read from an earlier topic than the one with this id. */
  ofTopic(committed: CommittedOffset | null | undefined, topicId: Uuid | null): CommittedOffset | null {
    const { guard, topics, groupId } = this.#deps;
    if (committed === null || committed === undefined) return null;
    if (!isOfEarlierTopic(committed.metadata, topics.clusterId, topicId)) return committed;
    guard.reportDropped(groupId, { ...committed, topicId: `before ${topicId}` });
    return null;
  }

  /** Like `ofTopic`, for the application. */
  visible(committed: CommittedOffset | null | undefined, topicId: Uuid | null): CommittedOffset | null {
    const valid = this.ofTopic(committed, topicId);
    return valid === null ? null : { ...valid, metadata: withoutMark(valid.metadata) };
  }

  /** The offsets of a deleted topic are deleted with it. In its successor they would skip records. */
  withoutReplaced(entries: readonly CommitEntry[]): CommitEntry[] {
    return this.#deps.guard.withoutGone(this.#deps.groupId, entries);
  }

  /**
   * Returns the committed entries. `entries` is called before each attempt, so that partitions that were
   * given up meanwhile are not among them.
   */
  async commit(
    entries: () => readonly CommitEntry[],
    options: CommitOptions,
  ): Promise<readonly CommitEntry[]> {
    const numberOfCall = ++this.#commits;
    if (!options.isFixed) return await this.#commitUntilDone(entries, options, () => ++this.#commits);
    this.#fixedCommits++;
    try {
      return await this.#commitUntilDone(entries, options, () => numberOfCall);
    } finally {
      this.#fixedCommits--;
      if (this.#fixedCommits === 0) this.#lastCommits.clear();
    }
  }

  async #commitUntilDone(
    entries: () => readonly CommitEntry[],
    options: CommitOptions,
    numberOf: () => number,
  ): Promise<readonly CommitEntry[]> {
    const { guard, coordinator, groupId } = this.#deps;
    let sent: readonly CommitEntry[] = [];
    await this.#retry("commit offsets", options, () =>
      this.#queue.post(async () => {
        let faults: TopicFaults;
        try {
          faults = await guard.inspect(coordinator, entries());
        } catch (error) {
          return actionForFailure(error);
        }
        const number = numberOf();
        const due = entries().filter((entry) => !this.#isSuperseded(entry, number, options));
        const settled = due.filter(({ topicId }) => faults.get(topicId) !== "disputed");
        sent = guard.withoutGone(groupId, settled, faults);
        const action = sent.length === 0 ? noAction : await this.#commitAsMember(sent);
        const isRefused = action.kind === "rejoin" || action.kind === "lost" || action.kind === "staleEpoch";
        if (isRefused) options.onRefused(action);
        if (action.kind !== "none") return action;
        if (this.#fixedCommits > 0) for (const entry of sent) this.#noteCommit(entry, number, options);
        // Offsets of deleted topics count as committed too, or every later commit would pick them up again.
        options.onCommitted(settled);
        const disputed = due.find(({ topicId }) => faults.get(topicId) === "disputed");
        if (disputed === undefined) return action;
        return { kind: "retry", error: brokerError(`topic ${disputed.topic}`, ErrorCode.UNKNOWN_TOPIC_ID) };
      }),
    );
    return sent;
  }

  #isSuperseded(entry: CommitEntry, number: number, { outranksAutomatic }: CommitOptions): boolean {
    const { fixed = 0, automatic } = this.#lastCommits.get(topicPartitionKey(entry)) ?? {};
    if (fixed > number) return true;
    if (automatic === undefined || automatic.number <= number) return false;
    return outranksAutomatic?.(entry, automatic.offset) !== true;
  }

  #noteCommit(entry: CommitEntry, number: number, { isFixed }: CommitOptions): void {
    const key = topicPartitionKey(entry);
    const commit = isFixed ? { fixed: number } : { automatic: { number, offset: entry.offset } };
    this.#lastCommits.set(key, { ...this.#lastCommits.get(key), ...commit });
  }

  async #commitAsMember(entries: readonly CommitEntry[]): Promise<ErrorAction> {
    const { identity, awaitsGeneration, groupId } = this.#deps;
    const what = `commit offsets of group ${groupId}`;
    const before = identity();
    if (isBetweenGenerations(before)) {
      // An empty group would accept the commit, which could overwrite a newer one.
      return { kind: "retry", error: brokerError(what, ErrorCode.ILLEGAL_GENERATION) };
    }
    const action = await this.#commitOnce(what, entries);
    // The refusal can overtake the response to the member's own join, which comes on another connection.
    if (action.kind === "lost" && hasBrokerCode(action.error, "ILLEGAL_GENERATION") && awaitsGeneration())
      return { kind: "retry", error: action.error };
    const now = identity();
    const isSameMember =
      now.memberId === before.memberId && now.generationOrMemberEpoch === before.generationOrMemberEpoch;
    if (isSameMember) return action;
    // A static member that rejoins gets another id, and so fences its former one.
    const isFenced = action.kind === "fail" && hasBrokerCode(action.error, "FENCED_INSTANCE_ID");
    const outcome = isFenced ? actionFor(what, ErrorCode.UNKNOWN_MEMBER_ID) : action;
    // Only the former member was refused. What this one owns may still be committed.
    if (outcome.kind === "lost" && now.memberId !== "") return { kind: "retry", error: outcome.error };
    return outcome;
  }

  async #commitOnce(what: string, entries: readonly CommitEntry[]): Promise<ErrorAction> {
    const { coordinator, identity, groupId, guard } = this.#deps;
    const { memberId, generationOrMemberEpoch, groupInstanceId } = identity();
    const body = (version: number) => ({
      groupId,
      generationIdOrMemberEpoch: generationOrMemberEpoch,
      memberId,
      ...(version >= 7 ? { groupInstanceId } : {}),
      topics: commitTopics(entries),
    });
    try {
      const response = await coordinator.request("control", apis.OffsetCommit, body, {
        versions: { min: 2 },
      });
      let worst = noAction;
      for (const { name, partitions } of response.topics) {
        for (const row of partitions) {
          const { partitionIndex, errorCode } = row;
          const action = actionFor(`${what}: ${name}-${partitionIndex}`, errorCode, row);
          const isUnknown = errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
          // The topic is gone, and the next attempt leaves it out; or the coordinator lags behind.
          if (isUnknown || errorCode === ErrorCode.UNKNOWN_TOPIC_ID) guard.doubt();
          // An offset without a topic id was not read by this consumer, so the name may be wrong.
          const isFinal = isUnknown && action.kind === "retry" && entries.some(lacksTopicId(name));
          worst = worse(worst, isFinal ? { kind: "fail", error: action.error } : action);
        }
      }
      const isTooLarge = worst.kind === "fail" && hasBrokerCode(worst.error, "OFFSET_METADATA_TOO_LARGE");
      const plain = isTooLarge ? withoutMarks(entries) : null;
      return plain === null ? worst : await this.#commitOnce(what, plain);
    } catch (error) {
      return actionForFailure(error);
    }
  }

  async #fetchOnce(
    partitions: readonly TopicPartition[] | null,
    found: Map<string, CommittedOffset | null>,
  ): Promise<ErrorAction> {
    const { coordinator, identity, groupId } = this.#deps;
    // Waits for open transactions that commit offsets: their records must not be read twice (KIP-447).
    // The list of all offsets is not used to resume reading, so it neither waits nor needs a membership.
    const requireStable = partitions !== null;
    const { memberId, generationOrMemberEpoch: memberEpoch, protocol } = identity();
    const what = `fetch committed offsets of group ${groupId}`;
    const topics =
      partitions === null
        ? null
        : groupByTopic(partitions).map((item) => {
            return { name: item.topic, partitionIndexes: item.partitions };
          });
    const body = (version: number) => {
      if (version < 7) return { groupId, topics };
      if (version < 8) return { groupId, topics, requireStable };
      const isMember = version >= 9 && partitions !== null && protocol === "consumer" && memberId !== "";
      const group = isMember ? { groupId, topics, memberId, memberEpoch } : { groupId, topics };
      return { groups: [group], requireStable };
    };
    try {
      const versions = topics === null ? { min: allOffsetsFrom } : {};
      const response = await coordinator.request("control", apis.OffsetFetch, body, { versions });
      const group = response.groups[0] ?? response;
      let worst = actionFor(what, group.errorCode, group);
      if (worst.kind !== "none") return worst;
      for (const { name: topic, partitions: rows } of group.topics) {
        for (const row of rows) {
          const { partitionIndex: partition, committedOffset: offset, metadata } = row;
          const action = actionFor(`${what}: ${topic}-${partition}`, row.errorCode, row);
          worst = worse(worst, action);
          if (action.kind !== "none") continue;
          const leaderEpoch = row.committedLeaderEpoch;
          const committed = { topic, partition, offset, leaderEpoch, metadata: metadata ?? "" };
          const key = topicPartitionKey(committed);
          found.set(key, offset < 0 ? null : committed);
          if (offset === listOffsetsAt.earliest) this.#resetToEarliest.add(key);
          else this.#resetToEarliest.delete(key);
        }
      }
      const isLacking = partitions?.some((partition) => !found.has(topicPartitionKey(partition))) === true;
      if (worst.kind !== "none" || !isLacking) return worst;
      return actionFor(`${what}: the response omits partitions`, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    } catch (error) {
      return actionForFailure(error);
    }
  }

  async #retry(what: string, options: RetryOptions, attempt: () => Promise<ErrorAction>): Promise<void> {
    const { env, coordinator, sleeper, groupId } = this.#deps;
    const backoff = coordinator.backoff();
    const deadlineMs = env.clock.monotonicMs() + options.timeoutMs;
    for (;;) {
      const action = await attempt();
      if (action.kind === "none") return;
      if (action.kind === "fail" || action.kind === "lost") throw action.error;
      if (action.kind === "findCoordinator") coordinator.forget();
      const leftMs = deadlineMs - env.clock.monotonicMs();
      if (leftMs <= 0 || options.shouldContinue?.() === false) {
        const text = `${what} of group ${groupId}: not done within ${options.timeoutMs} ms`;
        throw new ClientError("TIMED_OUT", `${text}: ${action.error.message}`, { cause: action.error });
      }
      await sleeper.sleep(Math.min(leftMs, backoff.nextMs()));
    }
  }
}

/** Whether the member belongs to the group, but has no generation or epoch at the moment. */
export function isBetweenGenerations({ protocol, generationOrMemberEpoch: epoch }: MemberIdentity): boolean {
  return protocol !== null && (epoch < 0 || (protocol === "consumer" && epoch === 0));
}

function lacksTopicId(name: string): (entry: CommitEntry) => boolean {
  return ({ topic, topicId = zeroUuid }) => topic === name && topicId === zeroUuid;
}

const severities: readonly ErrorAction["kind"][] = [
  "none",
  "retry",
  "staleEpoch",
  "rejoin",
  "findCoordinator",
  "lost",
  "fail",
];

function worse(one: ErrorAction, other: ErrorAction): ErrorAction {
  return severities.indexOf(other.kind) > severities.indexOf(one.kind) ? other : one;
}
