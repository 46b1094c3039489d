// core: the transactional ids of one shard as a state machine: replaying records is the only way to change
// them.
import type { Log } from "../../../base/ports/log.ts";
import { BrokerError, ProtocolError } from "../../../proto/errors.ts";
import type { StateMachine } from "../../machine/state-machine.ts";
import { BucketTable, type OwnedMaps } from "../shard/bucket-table.ts";
import {
  decodeTransactionRecord,
  encodeTransactionRecord,
  type Transaction,
  type TransactionRecord,
} from "./transaction.ts";

export type TransactionTable = BucketTable<Transaction>;

/** Null for a record that this release cannot read, which is skipped. */
type ReadRecord = TransactionRecord | null;

export function createTransactionMachine(
  name: string,
  log: Log,
  isLoading: () => boolean,
): StateMachine<TransactionTable, ReadRecord, undefined, TransactionRecord> {
  // During loading no one else holds a state, so its maps are changed in place instead of copied.
  let owned: OwnedMaps | undefined = new WeakSet();
  return {
    name,
    initial: BucketTable.empty(),
    replay: (transactions, entries) => {
      if (!isLoading()) owned = undefined;
      const changes = entries.flatMap(({ record }): [string, Transaction | null][] =>
        record === null ? [] : [[record.transactionalId, record.transaction]],
      );
      const state = changes.length === 0 ? transactions : transactions.with(changes, owned);
      return { state, change: undefined };
    },
    encode: encodeTransactionRecord,
    decode: (bytes) => {
      try {
        return decodeTransactionRecord(bytes);
      } catch (error) {
        if (!(error instanceof BrokerError || error instanceof ProtocolError)) throw error;
        // Another program or a newer release wrote it. One such record must not stop all ids of the shard.
        log.error({ shard: name, error: error.message }, "could not read a transaction record");
        return null;
      }
    },
    // The log is compacted: it keeps the last record of every key.
    snapshots: null,
  };
}
