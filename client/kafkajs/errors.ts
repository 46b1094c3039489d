// The error classes of kafkajs, with the same ancestry and fields. Programs check `instanceof`, `name` and
// `retriable`. Names are spelled out, because bundlers rename classes.

/** A message, or an error to take it from. */
type Reason = string | { readonly message: string; readonly helpUrl?: string | undefined };

/** What the protocol says about an error code. */
export interface ProtocolFacts {
  readonly message: string;
  readonly type: string;
  readonly code: number;
  readonly retriable: boolean;
}

export class KafkaJSError extends Error {
  override name = "KafkaJSError";
  retriable: boolean;
  helpUrl: string | undefined;
  /** The native client's error, which explains more. Unlike `cause`, it has no effect on restarts. */
  declare readonly nativeError?: Error;

  constructor(reason: Reason, { retriable = true, cause }: { retriable?: boolean; cause?: unknown } = {}) {
    super(typeof reason === "string" ? reason : reason.message || String(reason), { cause });
    this.retriable = retriable;
    this.helpUrl = typeof reason === "string" ? undefined : reason.helpUrl;
  }
}

export class KafkaJSNonRetriableError extends KafkaJSError {
  override name = "KafkaJSNonRetriableError";

  constructor(reason: Reason, { cause }: { cause?: unknown } = {}) {
    super(reason, { retriable: false, cause });
  }
}

export class KafkaJSProtocolError extends KafkaJSError {
  override name = "KafkaJSProtocolError";
  type: string;
  code: number;

  constructor(facts: ProtocolFacts, { retriable = facts.retriable }: { retriable?: boolean } = {}) {
    super(facts, { retriable });
    this.type = facts.type;
    this.code = facts.code;
  }
}

export class KafkaJSNumberOfRetriesExceeded extends KafkaJSNonRetriableError {
  override name = "KafkaJSNumberOfRetriesExceeded";
  retryCount: number;
  retryTime: number;

  constructor(last: Error, { retryCount, retryTime }: { retryCount: number; retryTime: number }) {
    super(last, { cause: last });
    this.stack = `${this.name}\n  Caused by: ${last.stack}`;
    this.retryCount = retryCount;
    this.retryTime = retryTime;
  }
}

export class KafkaJSOffsetOutOfRange extends KafkaJSProtocolError {
  override name = "KafkaJSOffsetOutOfRange";
  topic: string;
  partition: number;

  constructor(facts: ProtocolFacts, details: { topic: string; partition: number }) {
    super(facts);
    this.topic = details.topic;
    this.partition = details.partition;
  }
}

export class KafkaJSMemberIdRequired extends KafkaJSProtocolError {
  override name = "KafkaJSMemberIdRequired";
  memberId: string;

  constructor(facts: ProtocolFacts, details: { memberId: string }) {
    super(facts);
    this.memberId = details.memberId;
  }
}

export class KafkaJSCreateTopicError extends KafkaJSProtocolError {
  override name = "KafkaJSCreateTopicError";
  topic: string;

  constructor(facts: ProtocolFacts, topic: string) {
    super(facts);
    this.topic = topic;
  }
}

export class KafkaJSAlterPartitionReassignmentsError extends KafkaJSProtocolError {
  override name = "KafkaJSAlterPartitionReassignmentsError";
  topic: string;
  partition: number;

  constructor(facts: ProtocolFacts, topic: string, partition: number) {
    super(facts);
    this.topic = topic;
    this.partition = partition;
  }
}

export class KafkaJSConnectionError extends KafkaJSError {
  override name = "KafkaJSConnectionError";
  broker: string | undefined;
  code: string | undefined;

  constructor(reason: Reason, details: { broker?: string; code?: string } = {}) {
    super(reason);
    this.broker = details.broker;
    this.code = details.code;
  }
}

export class KafkaJSConnectionClosedError extends KafkaJSConnectionError {
  override name = "KafkaJSConnectionClosedError";
  host: string | undefined;
  port: number | undefined;

  constructor(reason: Reason, details: { host?: string; port?: number } = {}) {
    super(reason, { broker: `${details.host}:${details.port}` });
    this.host = details.host;
    this.port = details.port;
  }
}

export class KafkaJSRequestTimeoutError extends KafkaJSError {
  override name = "KafkaJSRequestTimeoutError";
  broker: string | undefined;
  correlationId: number | undefined;
  createdAt: number | undefined;
  sentAt: number | undefined;
  pendingDuration: number | undefined;

  constructor(
    reason: Reason,
    details: {
      broker?: string;
      correlationId?: number;
      createdAt?: number;
      sentAt?: number;
      pendingDuration?: number;
    } = {},
  ) {
    super(reason);
    this.broker = details.broker;
    this.correlationId = details.correlationId;
    this.createdAt = details.createdAt;
    this.sentAt = details.sentAt;
    this.pendingDuration = details.pendingDuration;
  }
}

export class KafkaJSMetadataNotLoaded extends KafkaJSError {
  override name = "KafkaJSMetadataNotLoaded";
}

export class KafkaJSTopicMetadataNotLoaded extends KafkaJSMetadataNotLoaded {
  override name = "KafkaJSTopicMetadataNotLoaded";
  topic: string | undefined;

  constructor(reason: Reason, details: { topic?: string } = {}) {
    super(reason);
    this.topic = details.topic;
  }
}

export class KafkaJSStaleTopicMetadataAssignment extends KafkaJSError {
  override name = "KafkaJSStaleTopicMetadataAssignment";
  topic: string | undefined;
  unknownPartitions: number[] | undefined;

  constructor(reason: Reason, details: { topic?: string; unknownPartitions?: number[] } = {}) {
    super(reason);
    this.topic = details.topic;
    this.unknownPartitions = details.unknownPartitions;
  }
}

export class KafkaJSDeleteGroupsError extends KafkaJSError {
  override name = "KafkaJSDeleteGroupsError";
  groups: object[];

  constructor(reason: Reason, groups: object[] = []) {
    super(reason);
    this.groups = groups;
  }
}

export class KafkaJSServerDoesNotSupportApiKey extends KafkaJSNonRetriableError {
  override name = "KafkaJSServerDoesNotSupportApiKey";
  apiKey: number | undefined;
  apiName: string | undefined;

  constructor(reason: Reason, details: { apiKey?: number; apiName?: string } = {}) {
    super(reason);
    this.apiKey = details.apiKey;
    this.apiName = details.apiName;
  }
}

export class KafkaJSBrokerNotFound extends KafkaJSError {
  override name = "KafkaJSBrokerNotFound";
}

export class KafkaJSPartialMessageError extends KafkaJSNonRetriableError {
  override name = "KafkaJSPartialMessageError";
}

export class KafkaJSSASLAuthenticationError extends KafkaJSNonRetriableError {
  override name = "KafkaJSSASLAuthenticationError";
}

export class KafkaJSGroupCoordinatorNotFound extends KafkaJSNonRetriableError {
  override name = "KafkaJSGroupCoordinatorNotFound";
}

export class KafkaJSNotImplemented extends KafkaJSNonRetriableError {
  override name = "KafkaJSNotImplemented";
}

export class KafkaJSTimeout extends KafkaJSNonRetriableError {
  override name = "KafkaJSTimeout";
}

export class KafkaJSUnsupportedMagicByteInMessageSet extends KafkaJSNonRetriableError {
  override name = "KafkaJSUnsupportedMagicByteInMessageSet";
}

export class KafkaJSLockTimeout extends KafkaJSTimeout {
  override name = "KafkaJSLockTimeout";
}

export class KafkaJSNoBrokerAvailableError extends KafkaJSError {
  override name = "KafkaJSNoBrokerAvailableError";

  constructor() {
    super("No broker available");
  }
}

interface DeletionFailure {
  readonly partition: number;
  readonly offset: string;
  readonly error?: KafkaJSError | undefined;
}

export class KafkaJSDeleteTopicRecordsError extends KafkaJSError {
  override name = "KafkaJSDeleteTopicRecordsError";
  partitions: DeletionFailure[];

  constructor({ partitions }: { partitions: DeletionFailure[] }) {
    const retriable = partitions.every(({ error }) => !error || error.retriable === true);
    super("Error while deleting records", { retriable });
    this.partitions = partitions;
  }
}

export class KafkaJSInvariantViolation extends KafkaJSNonRetriableError {
  override name = "KafkaJSInvariantViolation";

  constructor(reason: Reason) {
    const text = typeof reason === "string" ? reason : reason.message;
    super(`Invariant violated: ${text}. This is likely a bug and should be reported.`);
  }
}

export class KafkaJSAggregateError extends Error {
  override name = "KafkaJSAggregateError";
  errors: (Error | string)[];

  constructor(message: string, errors: (Error | string)[]) {
    super(message);
    this.errors = errors;
  }
}

// These three keep the name of their parent, as in kafkajs.
export class KafkaJSInvalidVarIntError extends KafkaJSNonRetriableError {}
export class KafkaJSInvalidLongError extends KafkaJSNonRetriableError {}
export class KafkaJSFetcherRebalanceError extends Error {}
