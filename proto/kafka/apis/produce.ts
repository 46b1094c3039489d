// core: the APIs that write records: Produce and InitProducerId.
import { defineApi } from "../api.ts";
import { field, list, struct } from "../schema.ts";

export const Produce = defineApi("Produce", {
  key: 0,
  versions: "0-12",
  flexible: "9+",
  offered: "0-12",
  serveFrom: 3,
  request: [
    field("transactionalId", "string", "3+; null 3+; = null"),
    field("acks", "int16", "0+"),
    field("timeoutMs", "int32", "0+"),
    list("topicData", "TopicProduceData", "0+", [
      field("name", "string", "0+"),
      list("partitionData", "PartitionProduceData", "0+", [
        field("index", "int32", "0+"),
        field("records", "records", "0+; null 0+"),
      ]),
    ]),
  ],
  response: [
    list("responses", "TopicProduceResponse", "0+", [
      field("name", "string", "0+"),
      list("partitionResponses", "PartitionProduceResponse", "0+", [
        field("index", "int32", "0+"),
        field("errorCode", "int16", "0+"),
        field("baseOffset", "int64", "0+"),
        field("logAppendTimeMs", "int64", "2+; = -1; ignorable"),
        field("logStartOffset", "int64", "5+; = -1; ignorable"),
        list("recordErrors", "BatchIndexAndErrorMessage", "8+; ignorable", [
          field("batchIndex", "int32", "8+"),
          field("batchIndexErrorMessage", "string", "8+; null 8+; = null"),
        ]),
        field("errorMessage", "string", "8+; null 8+; = null; ignorable"),
        struct("currentLeader", "LeaderIdAndEpoch", "10+; tag 0", [
          field("leaderId", "int32", "10+; = -1"),
          field("leaderEpoch", "int32", "10+; = -1"),
        ]),
      ]),
    ]),
    field("throttleTimeMs", "int32", "1+; ignorable"),
    list("nodeEndpoints", "NodeEndpoint", "10+; tag 0", [
      field("nodeId", "int32", "10+"),
      field("host", "string", "10+"),
      field("port", "int32", "10+"),
      field("rack", "string", "10+; null 10+; = null"),
    ]),
  ],
  errorResponse: ({ topicData }, { code, message }) => ({
    responses: topicData.map(({ name, partitionData }) => ({
      name,
      partitionResponses: partitionData.map(({ index }) => ({
        index,
        errorCode: code,
        errorMessage: message,
        baseOffset: -1,
      })),
    })),
  }),
  newErrors: [
    { error: "KAFKA_STORAGE_ERROR", since: 4, before: "NOT_LEADER_OR_FOLLOWER" },
    { error: "TRANSACTION_ABORTABLE", since: 11, before: "INVALID_TXN_STATE" },
  ],
});

export const InitProducerId = defineApi("InitProducerId", {
  key: 22,
  versions: "0-5",
  flexible: "2+",
  offered: "0-5",
  request: [
    field("transactionalId", "string", "0+; null 0+"),
    field("transactionTimeoutMs", "int32", "0+"),
    field("producerId", "int64", "3+; = -1"),
    field("producerEpoch", "int16", "3+; = -1"),
  ],
  response: [
    field("throttleTimeMs", "int32", "0+; ignorable"),
    field("errorCode", "int16", "0+"),
    field("producerId", "int64", "0+; = -1"),
    field("producerEpoch", "int16", "0+"),
  ],
  errorResponse: (_, { code }) => ({ errorCode: code, producerId: -1, producerEpoch: -1 }),
  newErrors: [{ error: "PRODUCER_FENCED", since: 4, before: "INVALID_PRODUCER_EPOCH" }],
});
