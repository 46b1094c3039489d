// port: reports a client's operations to tracers. Each kind of operation has a channel, and each operation
// one message, which its subscribers see at the start and at the end. The messages are a contract between
// releases, because a tracer and a client can come from different copies of the package.

export interface TracedHeader {
  readonly key: string;
  readonly value: Uint8Array | null;
}

/** Calls `work` once, in a context of a subscriber's choice, and returns its result. */
export type Scope = <Result>(work: () => Result) => Result;

export interface TracedClient {
  readonly clientId: string;
  /** Null until the client has metadata. */
  clusterId(): string | null;
  hasTopic(topic: string): boolean;
  leaderOf(topic: string, partition: number): { readonly host: string; readonly port: number } | null;
}

export interface TraceMessage {
  readonly client: TracedClient;
  /** Set before the end of an operation that failed. */
  error?: unknown;
  /** A subscriber may set it at the start. The operation's work runs in it. */
  scope: Scope | null;
}

/** From the call that gives records to a producer until all of them have a result. */
export interface SendMessage extends TraceMessage {
  readonly topic: string;
  readonly count: number;
  /** As the application gave it, before any check. Null for `enqueueAll`. */
  readonly record: { readonly key?: unknown; readonly value: unknown } | null;
  /**
   * A subscriber may set it at the start. Gets the headers of each record, and returns those to append. They
   * are left out if the record has no room for them. If it throws, the record is refused.
   */
  addHeaders: ((own: readonly TracedHeader[]) => readonly TracedHeader[]) | null;
  /** A subscriber may set it at the start. The delivery callback runs in it. */
  callbackScope: Scope | null;
  /** Set before the end, if the records were written to one partition. */
  partition: number | null;
  /** Set before the end, if `record` was written and the broker returned its offset. */
  offset: number | null;
}

export interface TracedRecord {
  readonly offset: number;
  /** Decoded, unless that failed. Undefined if unknown. */
  readonly key: unknown;
  readonly value: unknown;
  readonly headers: readonly TracedHeader[];
}

/** Records of one partition: an iteration returns them, or a handler is called with them. */
export interface RecordsMessage extends TraceMessage {
  readonly groupId: string | null;
  readonly topic: string;
  readonly partition: number;
  readonly records: readonly TracedRecord[];
  /** Whether the application gets them as a batch, which may have only one record. */
  readonly isBatch: boolean;
  /** How many of them the application gets for the first time since they were read, and not as a retry. */
  readonly newCount: number;
}

export interface CommitMessage extends TraceMessage {
  readonly groupId: string;
  /** True if the client commits on its own, so that the context of the start means nothing. */
  readonly isAutomatic: boolean;
  readonly offsets: readonly {
    readonly topic: string;
    readonly partition: number;
    readonly offset: number;
  }[];
}

export interface TraceChannel<Message extends TraceMessage> {
  /** Ask first, so that nothing is allocated for nobody. */
  readonly hasSubscribers: boolean;
  /** Starts the operation and runs its synchronous part. `end` must follow, even if `work` throws. */
  start<Result>(message: Message, work: () => Result): Result;
  /** Call it once. The operation has failed if the message has an `error`. */
  end(message: Message): void;
}

export interface Tracing {
  readonly send: TraceChannel<SendMessage>;
  readonly receive: TraceChannel<RecordsMessage>;
  readonly process: TraceChannel<RecordsMessage>;
  readonly commit: TraceChannel<CommitMessage>;
}
