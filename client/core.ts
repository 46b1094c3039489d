// core: the pure part of the client that Streams and Connect may import. shells.ts has the rest. Neither file
// is public API: that is index.ts.

export { timeOf } from "../base/times.ts";
export {
  type GroupFacts,
  type LagRow,
  lagRows,
  type TotalLag,
  topicsOf,
  totalLag,
} from "./admin/lag-rows.ts";
export type { QuorumDescription } from "./admin/quorum.ts";
export { totalDelivery } from "./admin/share-delivery.ts";
export { nodeCount } from "./cluster/metadata-cache.ts";
export type { SkippedBatch } from "./consumer/batch-buffer.ts";
export { type ConsumerOptions, readConsumerOptions } from "./consumer/consumer-options.ts";
export type { ConsumerBatch } from "./consumer/consumer-record.ts";
export { IndexedRecord, IndexedRecords, type RecordList } from "./consumer/indexed-records.ts";
export {
  asError,
  ClientError,
  hasBrokerCode,
  hasClientCode,
  isRetriable,
  RegistryError,
  registryOutageIn,
} from "./errors.ts";
export type { ClientEvent } from "./events.ts";
export type { Assignor, AssignorInput, AssignorMember } from "./group/assignors/assignor.ts";
export { defaultDisconnectGraceMs } from "./group/group-options.ts";
export { actionFor, actionForFailure, type ErrorAction } from "./group/membership.ts";
export type { CommittedOffset, GroupMetadata, OffsetCommit } from "./group/offset-commit.ts";
export { type ClientHealth, listText } from "./health/problems.ts";
export { withSchemeOf } from "./options/address-scheme.ts";
export { connectionFromProperties, isSecurityProperty } from "./options/client-properties.ts";
export {
  type ConnectionConfig,
  type ConnectionOptions,
  connectionRules,
  parseBootstrap,
  pickConnection,
  readConnection,
} from "./options/connection-options.ts";
export { type LogOptions, takeLog } from "./options/log-options.ts";
export {
  flag,
  type OptionRule,
  type OptionRules,
  oneOf,
  quote,
  readOptions,
  whole,
} from "./options/read-options.ts";
export type { SchemaRegistryOptions } from "./options/registry-options.ts";
export type { OAuthBearerToken, SslOptions } from "./options/security-options.ts";
export { murmur2 } from "./producer/accumulator.ts";
export {
  type ProducerOptions,
  type ProducerSettings,
  readProducerOptions,
} from "./producer/producer-options.ts";
export {
  checkRecordSize,
  encodedTopic,
  encodeProducerRecord,
  type OnAllDelivered,
} from "./producer/record.ts";
export { errorHeaders } from "./run/failure-headers.ts";
export {
  deadLetter,
  type FailureChain,
  nextStep,
  policyRule,
  retry,
  stop,
} from "./run/failure-policy.ts";
export { FailureTopics } from "./run/retry-topics.ts";
export type { BoundCodec, CodecBinding, EarlyBytes, RecordHeaders } from "./schemas/bound-codec.ts";
export { hasRules, type StoredSchema } from "./schemas/registry-responses.ts";
export type { SchemaSource, WriterRequest } from "./schemas/schema-source.ts";
export { type TopicPartition, topicPartitionKey, topicPartitionKeys } from "./topic-partition.ts";
export {
  bytes,
  type Codec,
  int64,
  json,
  type RangeDecoder,
  rangeDecoderOf,
  recipeOf,
  string,
  type TextWriter,
  textWriterOf,
  withRecipe,
} from "./topics/codecs.ts";
export { FormatProblem, formatProblem } from "./topics/format-problem.ts";
export { parseExactly, parseJson, stringifyJson } from "./topics/json-text.ts";
export { validate } from "./topics/standard-schema.ts";
export { type AnyTopic, type KeyOf, type RawTopic, type Topic, topic, type ValueOf } from "./topics/topic.ts";
export { changeCount, reportChanges } from "./topics/value-changes.ts";
