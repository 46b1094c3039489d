// core: the table of the settings of transactions.
import { int, setting } from "./setting-types.ts";

export const transactionSettings = [
  setting(
    "transaction.max.timeout.ms",
    int(1),
    "900000",
    "The maximum transaction timeout that a producer may request. A transaction that exceeds its timeout " +
      "is aborted.",
  ),
  setting(
    "transactional.id.expiration.ms",
    int(1),
    "604800000",
    "How long a transactional id is remembered after its last transaction.",
  ),
  setting(
    "transaction.remove.expired.transaction.cleanup.interval.ms",
    int(1),
    "3600000",
    "How often the broker checks for expired transactional ids.",
  ),
  setting(
    "transaction.state.log.num.partitions",
    int(1),
    "50",
    "The number of partitions that __transaction_state is created with. Transactional ids are spread " +
      "across them.",
  ),
  setting(
    "transaction.state.log.replication.factor",
    int(1),
    "3",
    "The number of replicas of __transaction_state. With fewer nodes, it gains the rest as nodes join.",
    {
      kafka: "3; creation fails with fewer brokers",
      reason: "A single broker works without further settings.",
    },
  ),
  setting(
    "transaction.state.log.min.isr",
    int(1),
    "2",
    "The min.insync.replicas that __transaction_state is created with.",
  ),
  setting(
    "transaction.state.log.segment.bytes",
    int(1),
    "104857600",
    "The segment size that __transaction_state is created with.",
  ),
] as const;
