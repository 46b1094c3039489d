// test: leaves transactions open or hanging, for the tests of the Transactions page.
import { encodeRecordPart } from "../../proto/kafka/codec.ts";
import { recordSchemas } from "../../proto/kafka/record-schemas.ts";
import type { Cluster } from "../../testing/index.ts";

export const smallInternalTopics = {
  "transaction.state.log.num.partitions": 1,
  "offsets.topic.num.partitions": 1,
};

/** Needs a cluster of one broker with `smallInternalTopics`, and restarts it. */
export async function leaveHanging(cluster: Cluster, topic: string, ids: readonly string[]): Promise<void> {
  for (const transactionalId of ids) {
    const timestamp = Date.now() - 3_600_000;
    await cluster.producer({ transactionalId }).beginTransaction().send({ topic, value: "lost", timestamp });
    // A tombstone makes the coordinator forget the id when it loads its records again.
    const key = encodeRecordPart(recordSchemas.TransactionLogKey, 0, { transactionalId });
    await cluster
      .producer({ clientId: "__admin_client" })
      .send({ topic: "__transaction_state", key, value: null });
  }
  await cluster.broker(1).kill();
  await cluster.broker(1).restart();
  await cluster.waitForReady();
}
