// core: the APIs about transactions and their producers: AddPartitionsToTxn, AddOffsetsToTxn, EndTxn,
// WriteTxnMarkers, TxnOffsetCommit, DescribeTransactions, ListTransactions, DescribeProducers.
//
// Source: KIP-98, KIP-360 (PRODUCER_FENCED), KIP-664 (the requests of administrators), KIP-890
// (TRANSACTION_ABORTABLE)
import { defineApi } from "../api.ts";
import { field, list } from "../schema.ts";

/** Coordinators send it from these versions on. Before, it had the code of an outdated epoch. */
const producerFencedSince = (since: number) =>
  ({ error: "PRODUCER_FENCED", since, before: "INVALID_PRODUCER_EPOCH" }) as const;
const abortableSince = (since: number) =>
  ({ error: "TRANSACTION_ABORTABLE", since, before: "INVALID_TXN_STATE" }) as const;

const addPartitionsToTxnTopicInRequest = [
  field("name", "string", "0+"),
  field("partitions", "[]int32", "0+"),
];

const addPartitionsToTxnTopicResultInResponse = [
  field("name", "string", "0+"),
  list("resultsByPartition", "AddPartitionsToTxnPartitionResult", "0+", [
    field("partitionIndex", "int32", "0+"),
    field("partitionErrorCode", "int16", "0+"),
  ]),
];

/** Versions 4 and 5 are for brokers, which ask each other through PeerApi here. */
export const AddPartitionsToTxn = defineApi("AddPartitionsToTxn", {
  key: 24,
  versions: "0-5",
  flexible: "3+",
  offered: "0-3",
  request: [
    list("transactions", "AddPartitionsToTxnTransaction", "4+", [
      field("transactionalId", "string", "4+"),
      field("producerId", "int64", "4+"),
      field("producerEpoch", "int16", "4+"),
      field("verifyOnly", "bool", "4+"),
      list("topics", "AddPartitionsToTxnTopic", "4+", addPartitionsToTxnTopicInRequest),
    ]),
    field("v3AndBelowTransactionalId", "string", "0-3"),
    field("v3AndBelowProducerId", "int64", "0-3"),
    field("v3AndBelowProducerEpoch", "int16", "0-3"),
    list("v3AndBelowTopics", "AddPartitionsToTxnTopic", "0-3", addPartitionsToTxnTopicInRequest),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "4+; ignorable"),
    list("resultsByTransaction", "AddPartitionsToTxnResult", "4+", [
      field("transactionalId", "string", "4+"),
      list("topicResults", "AddPartitionsToTxnTopicResult", "4+", addPartitionsToTxnTopicResultInResponse),
    ]),
    list(
      "resultsByTopicV3AndBelow",
      "AddPartitionsToTxnTopicResult",
      "0-3",
      addPartitionsToTxnTopicResultInResponse,
    ),
  ],
  errorResponse: ({ v3AndBelowTopics }, { code }) => ({
    resultsByTopicV3AndBelow: v3AndBelowTopics.map(({ name, partitions }) => ({
      name,
      resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode: code })),
    })),
  }),
  newErrors: [producerFencedSince(2), abortableSince(5)],
});

export const AddOffsetsToTxn = defineApi("AddOffsetsToTxn", {
  key: 25,
  versions: "0-4",
  flexible: "3+",
  offered: "0-4",
  request: [
    field("transactionalId", "string", "0+"),
    field("producerId", "int64", "0+"),
    field("producerEpoch", "int16", "0+"),
    field("groupId", "string", "0+"),
  ],
  response: [field("throttleTimeMs", "int32", "0+"), field("errorCode", "int16", "0+")],
  errorResponse: (_, { code }) => ({ errorCode: code }),
  newErrors: [producerFencedSince(2), abortableSince(4)],
});

export const EndTxn = defineApi("EndTxn", {
  key: 26,
  versions: "0-5",
  flexible: "3+",
  offered: "0-5",
  request: [
    field("transactionalId", "string", "0+"),
    field("producerId", "int64", "0+"),
    field("producerEpoch", "int16", "0+"),
    field("committed", "bool", "0+"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("producerId", "int64", "5+; = -1; ignorable"),
    field("producerEpoch", "int16", "5+; = -1; ignorable"),
  ],
  errorResponse: (_, { code }) => ({ errorCode: code, producerId: -1, producerEpoch: -1 }),
  newErrors: [producerFencedSince(2), abortableSince(4)],
});

export const WriteTxnMarkers = defineApi("WriteTxnMarkers", {
  key: 27,
  versions: "0-1",
  flexible: "1+",
  offered: "0-1",
  request: [
    list("markers", "WritableTxnMarker", "0+", [
      field("producerId", "int64", "0+"),
      field("producerEpoch", "int16", "0+"),
      field("transactionResult", "bool", "0+"),
      list("topics", "WritableTxnMarkerTopic", "0+", [
        field("name", "string", "0+"),
        field("partitionIndexes", "[]int32", "0+"),
      ]),
      field("coordinatorEpoch", "int32", "0+"),
    ]),
  ],
  response: [
    list("markers", "WritableTxnMarkerResult", "0+", [
      field("producerId", "int64", "0+"),
      list("topics", "WritableTxnMarkerTopicResult", "0+", [
        field("name", "string", "0+"),
        list("partitions", "WritableTxnMarkerPartitionResult", "0+", [
          field("partitionIndex", "int32", "0+"),
          field("errorCode", "int16", "0+"),
        ]),
      ]),
    ]),
  ],
  errorResponse: ({ markers }, { code }) => ({
    markers: markers.map(({ producerId, topics }) => ({
      producerId,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode: code })),
      })),
    })),
  }),
});

/** The tagged field `topicId` is Ottla's own, as in OffsetCommit. */
export const TxnOffsetCommit = defineApi("TxnOffsetCommit", {
  key: 28,
  versions: "0-5",
  flexible: "3+",
  offered: "0-5",
  request: [
    field("transactionalId", "string", "0+"),
    field("groupId", "string", "0+"),
    field("producerId", "int64", "0+"),
    field("producerEpoch", "int16", "0+"),
    field("generationId", "int32", "3+; = -1"),
    field("memberId", "string", "3+"),
    field("groupInstanceId", "string", "3+; null 3+; = null"),
    list("topics", "TxnOffsetCommitRequestTopic", "0+", [
      field("name", "string", "0+"),
      list("partitions", "TxnOffsetCommitRequestPartition", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("committedOffset", "int64", "0+"),
        field("committedLeaderEpoch", "int32", "2+; = -1; ignorable"),
        field("committedMetadata", "string", "0+; null 0+"),
      ]),
      field("topicId", "uuid", "3+; tag 10000; ignorable"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("topics", "TxnOffsetCommitResponseTopic", "0+", [
      field("name", "string", "0+"),
      list("partitions", "TxnOffsetCommitResponsePartition", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("errorCode", "int16", "0+"),
      ]),
    ]),
  ],
  errorResponse: ({ topics }, { code }) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: code })),
    })),
  }),
  newErrors: [abortableSince(4)],
});

export const DescribeTransactions = defineApi("DescribeTransactions", {
  key: 65,
  versions: "0",
  flexible: "0+",
  offered: "0",
  request: [field("transactionalIds", "[]string", "0+")],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("transactionStates", "TransactionState", "0+", [
      field("errorCode", "int16", "0+"),
      field("transactionalId", "string", "0+"),
      field("transactionState", "string", "0+"),
      field("transactionTimeoutMs", "int32", "0+"),
      field("transactionStartTimeMs", "int64", "0+"),
      field("producerId", "int64", "0+"),
      field("producerEpoch", "int16", "0+"),
      list("topics", "TopicData", "0+", [
        field("topic", "string", "0+"),
        field("partitions", "[]int32", "0+"),
      ]),
    ]),
  ],
  errorResponse: ({ transactionalIds }, { code }) => ({
    transactionStates: transactionalIds.map((transactionalId) => ({ transactionalId, errorCode: code })),
  }),
});

export const ListTransactions = defineApi("ListTransactions", {
  key: 66,
  versions: "0-1",
  flexible: "0+",
  offered: "0-1",
  request: [
    field("stateFilters", "[]string", "0+"),
    field("producerIdFilters", "[]int64", "0+"),
    field("durationFilter", "int64", "1+; = -1"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    field("errorCode", "int16", "0+"),
    field("unknownStateFilters", "[]string", "0+"),
    list("transactionStates", "TransactionState", "0+", [
      field("transactionalId", "string", "0+"),
      field("producerId", "int64", "0+"),
      field("transactionState", "string", "0+"),
    ]),
  ],
  errorResponse: (_, { code }) => ({ errorCode: code }),
});

export const DescribeProducers = defineApi("DescribeProducers", {
  key: 61,
  versions: "0",
  flexible: "0+",
  offered: "0",
  request: [
    list("topics", "TopicRequest", "0+", [
      field("name", "string", "0+"),
      field("partitionIndexes", "[]int32", "0+"),
    ]),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+"),
    list("topics", "TopicResponse", "0+", [
      field("name", "string", "0+"),
      list("partitions", "PartitionResponse", "0+", [
        field("partitionIndex", "int32", "0+"),
        field("errorCode", "int16", "0+"),
        field("errorMessage", "string", "0+; null 0+; = null"),
        list("activeProducers", "ProducerState", "0+", [
          field("producerId", "int64", "0+"),
          field("producerEpoch", "int32", "0+"),
          field("lastSequence", "int32", "0+; = -1"),
          field("lastTimestamp", "int64", "0+; = -1"),
          field("coordinatorEpoch", "int32", "0+"),
          field("currentTxnStartOffset", "int64", "0+; = -1"),
        ]),
      ]),
    ]),
  ],
  errorResponse: ({ topics }, { code, message }) => ({
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({
        partitionIndex,
        errorCode: code,
        errorMessage: message,
      })),
    })),
  }),
});
