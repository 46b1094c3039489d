// core: a transactional id as the records of __transaction_state describe it. Immutable.
//
//   Empty --first partition--> Ongoing --EndTxn--> PrepareCommit --all markers written--> CompleteCommit
//                                 |--------------> PrepareAbort ---all markers written--> CompleteAbort
//
// From Complete the next transaction starts, or InitProducerId makes it Empty. The outcome is decided with
// the Prepare record.
//
// The producer epoch fences older instances of a producer. With version 2 (KIP-890) it also rises with each
// transaction, so that a late request cannot get into the next one.
import { ProtocolError } from "../../../proto/errors.ts";
import { encodeRecordPart, readMessage } from "../../../proto/kafka/codec.ts";
import { Reader } from "../../../proto/kafka/reader.ts";
import { recordSchemas } from "../../../proto/kafka/record-schemas.ts";
import { packRecord, unpackRecord } from "../shard/coordinator-topic.ts";

/** Indexed by the state's number in Kafka's records. */
const states = [
  "Empty",
  "Ongoing",
  "PrepareCommit",
  "PrepareAbort",
  "CompleteCommit",
  "CompleteAbort",
  "Dead",
  "PrepareEpochFence",
] as const;

export type TransactionState = (typeof states)[number];

export const transactionStates: readonly TransactionState[] = states;

/** Partition numbers by topic name. */
export type TxnPartitions = ReadonlyMap<string, readonly number[]>;

export interface Transaction {
  readonly transactionalId: string;
  readonly state: TransactionState;
  readonly producerId: number;
  readonly producerEpoch: number;
  /** The epoch with which the same producer may repeat its last InitProducerId; -1: none. */
  readonly lastProducerEpoch: number;
  /** The producer id whose epochs were used up, for a repeated request; -1: none. */
  readonly previousProducerId: number;
  /** The producer id after this transaction, if its epochs are used up; else -1. */
  readonly nextProducerId: number;
  readonly timeoutMs: number;
  readonly partitions: TxnPartitions;
  /** Unix ms; -1: no transaction was started. */
  readonly startedAtMs: number;
  /** Unix ms. */
  readonly updatedAtMs: number;
  /** Version 2 means that the transaction ends, or has ended, with a raised epoch. */
  readonly version: number;
}

export const noPartitions: TxnPartitions = new Map();

export function isOver({ state }: Transaction): boolean {
  return state !== "Ongoing" && !isEnding(state);
}

/** The outcome is decided, and markers are being written. */
export function isEnding(state: TransactionState): boolean {
  return state === "PrepareCommit" || state === "PrepareAbort";
}

// ---- Records, in Kafka's format ----

export interface TransactionRecord {
  readonly transactionalId: string;
  /** Null if the id has expired. */
  readonly transaction: Transaction | null;
}

/**
 * The first version with tagged fields. Kafka reads it since 4.0, and writes version 0 if it has no such
 * fields.
 */
const valueVersion = 1;

export function encodeTransactionRecord({ transactionalId, transaction }: TransactionRecord): Uint8Array {
  const key = encodeRecordPart(recordSchemas.TransactionLogKey, 0, { transactionalId });
  if (transaction === null) return packRecord({ key, value: null });
  const { partitions, state } = transaction;
  const fields = {
    producerId: transaction.producerId,
    previousProducerId: transaction.previousProducerId,
    nextProducerId: transaction.nextProducerId,
    producerEpoch: transaction.producerEpoch,
    transactionTimeoutMs: transaction.timeoutMs,
    transactionStatus: states.indexOf(state),
    transactionPartitions:
      state === "Empty" ? null : [...partitions].map(([topic, ids]) => ({ topic, partitionIds: [...ids] })),
    transactionLastUpdateTimestampMs: transaction.updatedAtMs,
    transactionStartTimestampMs: transaction.startedAtMs,
    clientTransactionVersion: transaction.version,
    lastProducerEpoch: transaction.lastProducerEpoch,
  };
  return packRecord({
    key,
    value: encodeRecordPart(recordSchemas.TransactionLogValue, valueVersion, fields),
  });
}

/** Returns null for other kinds of record. Throws ProtocolError for damaged bytes and unknown versions. */
export function decodeTransactionRecord(bytes: Uint8Array): TransactionRecord | null {
  const { key, value } = unpackRecord(bytes);
  const keyReader = new Reader(key, 0);
  if (keyReader.int16() !== 0) return null;
  const { transactionalId } = readMessage(keyReader, recordSchemas.TransactionLogKey, 0);
  if (value === null) return { transactionalId, transaction: null };
  const reader = new Reader(value, 0);
  const version = reader.int16();
  if (version > valueVersion) {
    throw new ProtocolError(
      `a record of "${transactionalId}" has version ${version}; ${valueVersion} is known`,
    );
  }
  const fields = readMessage(reader, recordSchemas.TransactionLogValue, version);
  const state = states[fields.transactionStatus];
  if (state === undefined) {
    throw new ProtocolError(`a record of "${transactionalId}" has state ${fields.transactionStatus}`);
  }
  return {
    transactionalId,
    transaction: {
      transactionalId,
      state,
      producerId: fields.producerId,
      producerEpoch: fields.producerEpoch,
      lastProducerEpoch: fields.lastProducerEpoch,
      previousProducerId: fields.previousProducerId,
      nextProducerId: fields.nextProducerId,
      timeoutMs: fields.transactionTimeoutMs,
      partitions: new Map(
        (fields.transactionPartitions ?? []).map(({ topic, partitionIds }) => [topic, partitionIds]),
      ),
      startedAtMs: fields.transactionStartTimestampMs,
      updatedAtMs: fields.transactionLastUpdateTimestampMs,
      version: fields.clientTransactionVersion,
    },
  };
}
