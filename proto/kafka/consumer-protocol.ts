// core: the bytes that members of a classic consumer group exchange: a subscription in JoinGroup, an
// assignment in SyncGroup. Both begin with their version, a signed int16. Newer versions only append fields,
// so they are read as the newest version known here.
//
// Source: https://kafka.apache.org/protocol, ConsumerProtocolSubscription, ConsumerProtocolAssignment
import { ProtocolError } from "../errors.ts";
import { encodeRecordPart, readMessage } from "./codec.ts";
import type { ConsumerProtocolAssignment, ConsumerProtocolSubscription } from "./generated/messages.ts";
import { Reader } from "./reader.ts";
import { recordSchemas } from "./record-schemas.ts";
import type { Input, MessageSchema } from "./schema.ts";

/** The protocol type under which consumers join a group. */
export const consumerProtocolType = "consumer";

const newestVersion = 3;

export function encodeSubscription(
  value: Input<ConsumerProtocolSubscription>,
  version = newestVersion,
): Uint8Array {
  return encodeRecordPart(recordSchemas.ConsumerProtocolSubscription, version, value);
}

/** Null if the bytes are not a subscription. `userData` is a view into them. */
export function decodeSubscription(bytes: Uint8Array): ConsumerProtocolSubscription | null {
  return decode(recordSchemas.ConsumerProtocolSubscription, bytes);
}

export function encodeAssignment(
  value: Input<ConsumerProtocolAssignment>,
  version = newestVersion,
): Uint8Array {
  return encodeRecordPart(recordSchemas.ConsumerProtocolAssignment, version, value);
}

/**
 * Null if the bytes are not an assignment. `userData` is a view into them. Zero bytes mean an empty
 * assignment, which a member gets when the leader assigned nothing to it.
 */
export function decodeAssignment(bytes: Uint8Array): ConsumerProtocolAssignment | null {
  if (bytes.length === 0) return { assignedPartitions: [], userData: null };
  return decode(recordSchemas.ConsumerProtocolAssignment, bytes);
}

/** The newest version of an assignment that the member with this subscription can read. */
export function assignmentVersionFor(subscription: Uint8Array): number {
  if (subscription.length < 2) return 0;
  return Math.max(0, Math.min(new Reader(subscription, 0).int16(), newestVersion));
}

function decode<T>(schema: MessageSchema<T>, bytes: Uint8Array): T | null {
  try {
    const reader = new Reader(bytes, 0, true);
    const version = reader.int16();
    return version < 0 ? null : readMessage(reader, schema, Math.min(version, newestVersion));
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}
