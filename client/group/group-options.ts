// core: the options of a consumer in a group, and what it may subscribe to.
import { ClientError } from "../errors.ts";
import { flag, type OptionRule, type OptionRules, oneOf, quote, whole } from "../options/read-options.ts";
import type { TopicPartition } from "../topic-partition.ts";
import type { AnyTopic } from "../topics/topic.ts";
import type { Assignor, RawAssignor } from "./assignors/assignor.ts";
import {
  type AssignorName,
  isAssignor,
  isAssignorName,
  knownAssignors,
} from "./assignors/known-assignors.ts";

/**
 * A listener for changes of the assignment. The consumer waits for the returned promise, at most for the
 * rebalance timeout. If the listener fails, the next iteration throws `ClientError` LISTENER_FAILED.
 */
export type OnPartitions = (partitions: readonly TopicPartition[]) => void | Promise<void>;

export interface GroupSettings {
  /**
   * The group to join with `subscribe`, or to commit offsets for (Kafka: `group.id`).
   * @default null
   */
  readonly groupId: string | null;
  /**
   * Makes the consumer a static member (`group.instance.id`, KIP-345): if it restarts within the session
   * timeout, it gets its partitions back without a rebalance.
   * @default null
   */
  readonly groupInstanceId: string | null;
  /**
   * Who assigns the partitions (`group.protocol`). With `"consumer"`, the broker does (KIP-848). With
   * `"classic"`, a group member does, using one of the `assignors`. `"auto"` chooses the consumer protocol if
   * the cluster and the group support it and `assignors` is not set.
   * @default "auto"
   */
  readonly groupProtocol: "auto" | "classic" | "consumer";
  /**
   * Classic protocol: the assignors that this member supports, the preferred one first
   * (`partition.assignment.strategy`). All members of a group need one in common.
   * @default null: "range", then "cooperativeSticky", as in Kafka's clients
   */
  readonly assignors: readonly (AssignorName | Assignor | RawAssignor)[] | null;
  /**
   * Consumer protocol: the assignor that the broker uses, `"uniform"` or `"range"` (`group.remote.assignor`).
   * @default null: the broker chooses
   */
  readonly remoteAssignor: string | null;
  /**
   * Classic protocol: the group removes a member that has sent no heartbeat for this time, in ms
   * (`session.timeout.ms`). In the consumer protocol, the broker sets it.
   * @default 45_000
   */
  readonly sessionTimeoutMs: number;
  /**
   * An Ottla broker removes this member if it has closed its connections, as a crashed process does, and has
   * not reconnected within this time, in ms. With 0, and on Apache Kafka, only the session timeout applies.
   * @default null: 1,000, or 0 for a static member
   */
  readonly disconnectGraceMs: number | null;
  /**
   * How long a rebalance waits for this member, in ms: until its current records are processed, offsets are
   * committed and listeners are done.
   * @default null: the same as `maxPollIntervalMs`
   */
  readonly rebalanceTimeoutMs: number | null;
  /**
   * Classic protocol: time between heartbeats, in ms (`heartbeat.interval.ms`). In the consumer protocol, the
   * broker sets it.
   * @default null: the interval that an Ottla broker requests; otherwise 3 s, or a third of
   * `sessionTimeoutMs` if that is less
   */
  readonly heartbeatIntervalMs: number | null;
  /**
   * If the application does not ask for a record within this time, in ms, the consumer leaves the group and
   * loses its partitions (`max.poll.interval.ms`). It rejoins at the next request for a record.
   * @default 300_000
   */
  readonly maxPollIntervalMs: number;
  /**
   * Commit processed records automatically: every `autoCommitIntervalMs`, before partitions are revoked, and
   * on `close` (`enable.auto.commit`).
   * @default true
   */
  readonly autoCommit: boolean;
  /**
   * Time between automatic commits, in ms (`auto.commit.interval.ms`).
   * @default 5_000
   */
  readonly autoCommitIntervalMs: number;
  /**
   * Called when partitions are assigned, before their first record is returned.
   * @default null
   */
  readonly onAssigned: OnPartitions | null;
  /**
   * Called before partitions are revoked. No other member reads them until it has finished.
   * @default null
   */
  readonly onRevoked: OnPartitions | null;
  /**
   * Called when partitions are lost. Other members may already be reading them.
   * @default null
   */
  readonly onLost: OnPartitions | null;
}

function nullOr<T>(problem: (value: unknown) => string | null): OptionRule<T | null> {
  return { defaultValue: null, problem: (value) => (value === null ? null : problem(value)) };
}

const name = nullOr<string>((value) =>
  typeof value === "string" && value !== "" ? null : "a non-empty string, or null",
);

const listener = nullOr<OnPartitions>((value) =>
  typeof value === "function" ? null : "a function, or null",
);

const assignorNames = Object.keys(knownAssignors).join(", ");

export const groupRules: OptionRules<GroupSettings> = {
  groupId: name,
  groupInstanceId: name,
  groupProtocol: oneOf(["auto", "classic", "consumer"], "auto"),
  assignors: nullOr((value) => {
    const isList = Array.isArray(value) && value.length > 0;
    if (isList && value.every((item) => isAssignorName(item) || isAssignor(item))) return null;
    return `a non-empty list of names (${assignorNames}) or assignors, or null`;
  }),
  remoteAssignor: name,
  sessionTimeoutMs: whole(10, 86_400_000, 45_000),
  disconnectGraceMs: nullOr((value) => whole(0, 86_400_000, 0).problem(value)),
  rebalanceTimeoutMs: nullOr((value) => whole(10, 2_147_483_647, 1).problem(value)),
  heartbeatIntervalMs: nullOr((value) => whole(1, 3_600_000, 1).problem(value)),
  maxPollIntervalMs: whole(10, 2_147_483_647, 300_000),
  autoCommit: flag(true),
  autoCommitIntervalMs: whole(1, 86_400_000, 5_000),
  onAssigned: listener,
  onRevoked: listener,
  onLost: listener,
};

/** Checks that the options are consistent with each other. Throws ClientError INVALID_OPTION. */
export function checkGroupOptions(settings: GroupSettings): void {
  const refuse = (text: string): never => {
    throw new ClientError("INVALID_OPTION", `new Consumer: ${text}`);
  };
  const { groupProtocol, assignors, remoteAssignor, heartbeatIntervalMs, sessionTimeoutMs } = settings;
  if (settings.groupId === null && settings.groupInstanceId !== null)
    refuse("groupInstanceId needs a groupId");
  if (groupProtocol === "consumer" && assignors !== null) {
    refuse("assignors are for the classic protocol; with groupProtocol consumer, use remoteAssignor");
  }
  if (groupProtocol === "classic" && remoteAssignor !== null) {
    refuse("remoteAssignor is for the consumer protocol; with groupProtocol classic, use assignors");
  }
  if (assignors !== null && remoteAssignor !== null) {
    refuse("assignors (classic protocol) and remoteAssignor (consumer protocol) cannot be combined");
  }
  if (heartbeatIntervalMs !== null && heartbeatIntervalMs >= sessionTimeoutMs) {
    const pair = `heartbeatIntervalMs is ${heartbeatIntervalMs}, sessionTimeoutMs ${sessionTimeoutMs}`;
    refuse(`${pair}; the first should be less, ideally at most a third`);
  }
}

/** The classic protocol's heartbeat interval, until a broker requests a different one. */
export function classicHeartbeatIntervalOf({ heartbeatIntervalMs, sessionTimeoutMs }: GroupSettings): number {
  return heartbeatIntervalMs ?? Math.min(3_000, Math.ceil(sessionTimeoutMs / 3));
}

export const defaultDisconnectGraceMs = 1_000;

/** No later process returns with a generated instance id, so there is nothing to wait for. */
export function disconnectGraceOf(settings: GroupSettings, isInstanceIdGenerated: boolean): number {
  const mayReturn = settings.groupInstanceId !== null && !isInstanceIdGenerated;
  return settings.disconnectGraceMs ?? (mayReturn ? 0 : defaultDisconnectGraceMs);
}

export function rebalanceTimeoutOf(settings: GroupSettings): number {
  return settings.rebalanceTimeoutMs ?? settings.maxPollIntervalMs;
}

/** A regular expression in RE2 syntax that the broker matches against topic names (KIP-848). */
export interface BrokerPattern {
  readonly re2: string;
}

/** What `subscribe` accepts: names and typed topics, a RegExp, or a pattern that the broker matches. */
export type SubscriptionInput<T extends AnyTopic> = readonly (string | T)[] | RegExp | BrokerPattern;

export type Subscription =
  | { readonly kind: "names"; readonly topics: readonly string[] }
  | { readonly kind: "pattern"; readonly pattern: RegExp }
  | { readonly kind: "brokerPattern"; readonly re2: string };

/** Throws ClientError INVALID_OPTION, and what `nameOf` throws for a topic. */
export function readSubscription<T extends AnyTopic>(
  given: SubscriptionInput<T>,
  nameOf: (item: string | T) => string,
): Subscription {
  if (given instanceof RegExp) return { kind: "pattern", pattern: given };
  if (Array.isArray(given) && given.length > 0) {
    return { kind: "names", topics: [...new Set((given as readonly (string | T)[]).map(nameOf))] };
  }
  if (typeof given === "object" && given !== null && "re2" in given && typeof given.re2 === "string") {
    if (given.re2 !== "") return { kind: "brokerPattern", re2: given.re2 };
  }
  const shown = Array.isArray(given) ? "an empty list" : quote(given);
  const should = "a list of topics, a RegExp, or { re2 }; to subscribe to nothing call unsubscribe";
  throw new ClientError("INVALID_OPTION", `subscribe: topics is ${shown}; it should be ${should}`);
}

/** The topics that match. Internal topics of the brokers can only be subscribed to by name. */
export function matchTopics(
  pattern: RegExp,
  topics: readonly { readonly name: string; readonly isInternal: boolean }[],
): string[] {
  // An expression with the flag g or y continues where its last match ended. Any other is used as it is,
  // because it may be a subclass with its own matcher.
  const isStateful = pattern.global || pattern.sticky;
  const fresh = isStateful ? new RegExp(pattern.source, pattern.flags.replace(/[gy]/g, "")) : pattern;
  return topics.filter(({ name, isInternal }) => !isInternal && fresh.test(name)).map((topic) => topic.name);
}

/** Syntax that means the same in RE2 and in JavaScript. */
const portablePattern = /^(?:[\w.*+?|^$,{})\]-]|\((?!\?)|\(\?:|\[(?![:\]]|\^\])|\\[dDwW._-])*$/;

/**
 * Returns a test for the names that the subscription's pattern matches, or null if it has none. A broker's
 * pattern that JavaScript would read differently is not known to match anything.
 */
export function patternOf(subscription: Subscription): ((topic: string) => boolean) | null {
  if (subscription.kind === "names") return null;
  try {
    if (subscription.kind === "brokerPattern" && !portablePattern.test(subscription.re2)) return () => false;
    const pattern =
      subscription.kind === "pattern" ? subscription.pattern : new RegExp(`^(?:${subscription.re2})$`);
    return (name) => matchTopics(pattern, [{ name, isInternal: false }]).length > 0;
  } catch {
    // The broker reports what is wrong with it.
    return () => false;
  }
}

export function hasSameNames(one: readonly string[], other: readonly string[]): boolean {
  const names = new Set(one);
  return names.size === new Set(other).size && other.every((name) => names.has(name));
}
