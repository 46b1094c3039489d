// core: the numbers and names that clients and brokers of share groups agree on (KIP-932, KIP-1191).

export const acknowledgeType = {
  /** The offset has no record for applications: it was compacted away, or is a transaction marker. */
  gap: 0,
  accept: 1,
  release: 2,
  reject: 3,
  renew: 4,
} as const;

export const acquireMode = {
  /** The broker rounds the number of records up to the end of a stored batch. */
  batchOptimized: 0,
  recordLimit: 1,
} as const;

/** The epochs that open and close a share session, and that join and leave a share group. */
export const openingEpoch = 0;
export const closingEpoch = -1;

export const memberIdLengthMax = 36;

/** The most by which a member with a blocked event loop can prolong its locks. */
export const busyMsMax = 300_000;

export function partitionKey(at: { readonly topicId: string; readonly partition: number }): string {
  return `${at.topicId}${at.partition}`;
}

/** The headers of a dead letter that a broker wrote. All values are text. */
export const deadLetterHeaders = {
  topic: "__dlq.errors.topic",
  partition: "__dlq.errors.partition",
  offset: "__dlq.errors.offset",
  group: "__dlq.errors.group",
  deliveryCount: "__dlq.errors.delivery.count",
  message: "__dlq.errors.message",
} as const;
