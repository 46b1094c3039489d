// shell: the events that this node has seen, kept in its timeline for programs and written to its log for
// people. When many partitions have the same event in one turn, the log gets one line with their count and
// the first few.
import { limits } from "../../base/limits.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import type { ReplicationEvent } from "../../cluster/replication/replication-deps.ts";
import type { TimelineKind } from "./timeline-kinds.ts";

type Detail = Readonly<Record<string, unknown>>;

interface TimelineEvent {
  /** One more than that of the previous event. A gap means that events were dropped. */
  sequence: number;
  wallMs: number;
  monotonicMs: number;
  kind: string;
  detail: Detail;
}

/**
 * The last events, in order. A failure is one event, and its effects on partitions may be thousands: events
 * without a topic are kept longer, so that the effects do not push out their cause.
 */
export class Timeline {
  /** The last events, without a gap. */
  readonly #events: TimelineEvent[] = [];
  /** Older events without a topic. */
  readonly #kept: TimelineEvent[] = [];
  #next = 0;
  /** Their number is limited by the HTTP listener. */
  readonly #watchers = new Set<() => void>();

  add(event: Omit<TimelineEvent, "sequence">): void {
    this.#events.push({ sequence: this.#next++, ...event });
    if (this.#events.length > limits.timelineEventsMax) this.#dropOld();
    for (const watcher of this.#watchers) watcher();
  }

  /** The sequence number of the oldest event; `next` when there is none. */
  get first(): number {
    return (this.#kept[0] ?? this.#events[0])?.sequence ?? this.#next;
  }

  /** The sequence number of the next event. */
  get next(): number {
    return this.#next;
  }

  /** Events from sequence number `from` on, oldest first, at most `countMax`. */
  since(from: number, countMax: number = Number.MAX_SAFE_INTEGER): readonly TimelineEvent[] {
    const start = from - (this.#events[0]?.sequence ?? this.#next);
    if (start >= 0) return this.#events.slice(start, start + countMax);
    const older = this.#kept.filter(({ sequence }) => sequence >= from).slice(0, countMax);
    return [...older, ...this.#events.slice(0, countMax - older.length)];
  }

  get watchers(): number {
    return this.#watchers.size;
  }

  /**
   * Calls `watcher` after each event until the returned function is called. It must be fast and not throw.
   */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }

  #dropOld(): void {
    const oldest = this.#events.splice(0, limits.timelineEventsMax >> 2);
    this.#kept.push(...oldest.filter(({ detail }) => !Object.hasOwn(detail, "topic")));
    const excess = this.#kept.length - limits.timelineOutlastingMax;
    if (excess > 0) this.#kept.splice(0, excess);
  }
}

/** Of the events of one kind in one turn, this many are logged with all their fields. */
const loggedInFullMax = 3;

/** Other events are logged where they happen, or are for programs only. */
const logMessages: Readonly<Partial<Record<TimelineKind, string>>> = {
  elected: "the metadata log has a leader",
  "controller-lost": "no leader of the metadata log is known",
  "session-connection-lost": "a broker's heartbeat connection was lost",
  "session-expired": "the session of a broker has expired",
  registered: "a broker registered",
  fenced: "a broker is fenced: it leads nothing, and clients do not see it",
  unfenced: "a broker is unfenced",
  "broker-set-aside": "a slow broker is set aside: it leaves its leaderships and ISRs where others suffice",
  "broker-reinstated": "a broker is no longer set aside",
  "shutting-down": "a broker is stopping: its leaderships move to others",
  unregistered: "a broker was unregistered",
  "leader-moved": "the leader of a partition changed",
  "replicas-changed": "the replicas of a partition are being changed, or have changed",
  "topic-created": "a topic was created",
  "topic-deleted": "a topic was deleted",
  "became-leader": "this broker leads a partition",
  "in-sync-shrunk": "replicas left the ISR of a partition that this broker leads",
  "in-sync-expanded": "replicas joined the ISR of a partition that this broker leads",
  "caught-up": "a replica on this broker has caught up with its leader",
  truncated: "a replica on this broker truncated its log to match its leader",
};

export class NodeTimeline {
  readonly events = new Timeline();
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #nodeId: number;
  /** The events of this turn. */
  readonly #unlogged = new Map<TimelineKind, Detail[]>();

  constructor(env: { clock: Clock; log: Log }, nodeId: number) {
    this.#nodeId = nodeId;
    this.#clock = env.clock;
    this.#log = env.log;
  }

  /** For the HTTP listener. `incarnation` differs for each process. */
  source(incarnation: string) {
    const { events } = this;
    const clock = this.#clock;
    return {
      node: this.#nodeId,
      incarnation,
      get nowMs(): number {
        return clock.wallMs();
      },
      get first(): number {
        return events.first;
      },
      get next(): number {
        return events.next;
      },
      since: (from: number, countMax?: number) => events.since(from, countMax),
      watch: (watcher: () => void) => events.watch(watcher),
    };
  }

  /** An event of this node itself. */
  addOwn(kind: TimelineKind, detail: Detail = {}): void {
    this.add(kind, { node: this.#nodeId, ...detail });
  }

  /** An event of a replica on this broker, with the field names of the controller's events. */
  addReplicaEvent({
    kind,
    topicName,
    topicId: _,
    partition,
    leaderEpoch,
    ...detail
  }: ReplicationEvent): void {
    this.add(kind, { broker: this.#nodeId, topic: topicName, partition, epoch: leaderEpoch, ...detail });
  }

  add(kind: TimelineKind, detail: Detail): void {
    const clock = this.#clock;
    this.events.add({ wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs(), kind, detail });
    if (!Object.hasOwn(logMessages, kind)) return;
    if (this.#unlogged.size === 0) clock.endOfTurn(() => this.#writeLog());
    const details = this.#unlogged.get(kind);
    if (details === undefined) this.#unlogged.set(kind, [detail]);
    else details.push(detail);
  }

  #writeLog(): void {
    const unlogged = [...this.#unlogged];
    this.#unlogged.clear();
    for (const [kind, details] of unlogged) {
      const fields =
        details.length === 1
          ? details[0]!
          : { count: details.length, first: details.slice(0, loggedInFullMax) };
      this.#log.info(fields, logMessages[kind]!);
    }
  }
}
