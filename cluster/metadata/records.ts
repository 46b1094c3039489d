// core: the records of the metadata log: their types, their schemas and their encoding. Names and numbers are
// those of Kafka's KRaft metadata; fields of our own come last, as tagged fields. A record is
//
//   frame version uvarint (1) | record type uvarint | record version uvarint | the fields
//
// A node refuses a type or version that it does not know: a newer release wrote the log, and a record left
// out would give this node another image than the others.
//
// Sources: Kafka, metadata/src/main/resources/common/metadata and MetadataRecordSerde
import type { Uuid } from "../../base/uuid.ts";
import { BrokerError, ProtocolError } from "../../proto/errors.ts";
import { readMessage, writeMessage } from "../../proto/kafka/codec.ts";
import { Reader } from "../../proto/kafka/reader.ts";
import { field, type Input, list, type MessageSchema, message, struct } from "../../proto/kafka/schema.ts";
import { joinChunks, Writer } from "../../proto/kafka/writer.ts";
import { type EncodedMirror, topicMirrorFields } from "../../proto/mirror.ts";
import type { AclFields, EntityPart } from "../../proto/security/admin-codes.ts";
import type { TierPointer } from "./tiers.ts";

interface EndPoint {
  name: string;
  host: string;
  port: number;
}

export interface RegisterBrokerRecord {
  brokerId: number;
  incarnationId: Uuid;
  /** -1 in the log, where the offset of the record is the epoch; in snapshots the epoch. */
  brokerEpoch: number;
  endPoints: EndPoint[];
  rack: string | null;
  fenced: boolean;
  inControlledShutdown: boolean;
  logDirs: Uuid[];
  peerHost: string;
  peerPort: number;
  /** Levels of metadata.version; 0 from builds before release 0.1, which do not send them. */
  versionMin: number;
  versionMax: number;
  /** -1 unless it is an extra broker. */
  parentId: number;
  hasRemoteStore: boolean;
}

interface UnregisterBrokerRecord {
  brokerId: number;
  brokerEpoch: number;
}

interface TopicRecord {
  name: string;
  topicId: Uuid;
}

export interface PartitionRecord {
  partitionId: number;
  topicId: Uuid;
  replicas: number[];
  isr: number[];
  leader: number;
  leaderEpoch: number;
  partitionEpoch: number;
  directories: Uuid[];
  eligibleLeaderReplicas: number[];
  lastKnownElr: number[];
  removingReplicas: number[];
  addingReplicas: number[];
}

export interface ConfigRecord {
  /** 2: topic, 4: broker. */
  resourceType: number;
  resourceName: string;
  name: string;
  /** Null removes the config. */
  value: string | null;
}

/** Raises the partition epoch. Raises the leader epoch too when `leader` is set, even to the same broker. */
export interface PartitionChangeRecord {
  partitionId: number;
  topicId: Uuid;
  /** Null leaves it unchanged, like the other lists. */
  isr: number[] | null;
  /** -2 leaves it unchanged; -1 is no leader. */
  leader: number;
  replicas: number[] | null;
  removingReplicas: number[] | null;
  addingReplicas: number[] | null;
  eligibleLeaderReplicas: number[] | null;
  lastKnownElr: number[] | null;
  directories: Uuid[] | null;
}

interface FenceBrokerRecord {
  id: number;
  epoch: number;
}

interface UnfenceBrokerRecord {
  id: number;
  epoch: number;
}

interface RemoveTopicRecord {
  topicId: Uuid;
}

interface FeatureLevelRecord {
  name: string;
  featureLevel: number;
}

interface ProducerIdsRecord {
  brokerId: number;
  brokerEpoch: number;
  /** The first id that has not been allocated to a broker. */
  nextProducerId: number;
}

export interface BrokerRegistrationChangeRecord {
  brokerId: number;
  brokerEpoch: number;
  /** 1 fences, -1 unfences, 0 leaves it unchanged. */
  fenced: number;
  /** 1 starts a controlled shutdown, 0 leaves it unchanged. */
  inControlledShutdown: number;
  /** The log directories that work; null leaves them unchanged. */
  logDirs: Uuid[] | null;
}

interface RemoveUserScramCredentialRecord {
  name: string;
  mechanism: number;
}

interface UserScramCredentialRecord extends RemoveUserScramCredentialRecord {
  salt: Uint8Array;
  storedKey: Uint8Array;
  serverKey: Uint8Array;
  iterations: number;
}

export interface ClientQuotaRecord {
  entity: EntityPart[];
  key: string;
  value: number;
  remove: boolean;
}

interface TopicMirrorRecord {
  topicId: Uuid;
  mirror: EncodedMirror;
}

interface MirrorNoteRecord {
  key: string;
  /** Null removes the note. */
  value: string | null;
}

type NoOpRecord = Record<never, never>;

/** Record values by name. */
interface RecordValues {
  RegisterBroker: RegisterBrokerRecord;
  UnregisterBroker: UnregisterBrokerRecord;
  Topic: TopicRecord;
  Partition: PartitionRecord;
  Config: ConfigRecord;
  PartitionChange: PartitionChangeRecord;
  FenceBroker: FenceBrokerRecord;
  UnfenceBroker: UnfenceBrokerRecord;
  RemoveTopic: RemoveTopicRecord;
  FeatureLevel: FeatureLevelRecord;
  ProducerIds: ProducerIdsRecord;
  BrokerRegistrationChange: BrokerRegistrationChangeRecord;
  NoOp: NoOpRecord;
  AccessControlEntry: AclFields;
  RemoveAccessControlEntry: AclFields;
  UserScramCredential: UserScramCredentialRecord;
  RemoveUserScramCredential: RemoveUserScramCredentialRecord;
  ClientQuota: ClientQuotaRecord;
  TopicMirror: TopicMirrorRecord;
  MirrorNote: MirrorNoteRecord;
  /** A tier id of -1 retires the topic's tier. */
  TopicTier: { topicId: Uuid; tierId: number };
  TierPointer: { topicId: Uuid; partition: number; pointer: TierPointer };
  RetiredTier: { folder: string; isEmptied: boolean };
  StoreMarker: { name: string; foundBy: number[] };
}

type RecordName = keyof RecordValues;

/** A decoded record: every field is set. */
export type MetadataRecord = {
  [Name in RecordName]: { readonly type: Name } & RecordValues[Name];
}[RecordName];

/** A record to encode: missing fields get their defaults. */
export type NewRecord = {
  [Name in RecordName]: { readonly type: Name } & Input<RecordValues[Name]>;
}[RecordName];

const options = { kind: "data", versions: "0", flexible: "0+" } as const;

const registerBroker = message<RegisterBrokerRecord>("RegisterBrokerRecord", options, [
  field("brokerId", "int32", "0+"),
  field("incarnationId", "uuid", "0+"),
  field("brokerEpoch", "int64", "0+; = -1"),
  list("endPoints", "BrokerEndpoint", "0+", [
    field("name", "string", "0+"),
    field("host", "string", "0+"),
    field("port", "uint16", "0+"),
  ]),
  field("rack", "string", "0+; null 0+; = null"),
  field("fenced", "bool", "0+; = true"),
  field("inControlledShutdown", "bool", "0+"),
  field("logDirs", "[]uuid", "0+; tag 0"),
  field("peerHost", "string", "0+; tag 10000"),
  field("peerPort", "uint16", "0+; tag 10001"),
  field("versionMin", "int16", "0+; tag 10002"),
  field("versionMax", "int16", "0+; tag 10003"),
  field("parentId", "int32", "0+; tag 10004; = -1"),
  field("hasRemoteStore", "bool", "0+; tag 10005"),
]);

const unregisterBroker = message<UnregisterBrokerRecord>("UnregisterBrokerRecord", options, [
  field("brokerId", "int32", "0+"),
  field("brokerEpoch", "int64", "0+"),
]);

const topic = message<TopicRecord>("TopicRecord", options, [
  field("name", "string", "0+"),
  field("topicId", "uuid", "0+"),
]);

const partition = message<PartitionRecord>("PartitionRecord", options, [
  field("partitionId", "int32", "0+"),
  field("topicId", "uuid", "0+"),
  field("replicas", "[]int32", "0+"),
  field("isr", "[]int32", "0+"),
  field("leader", "int32", "0+; = -1"),
  field("leaderEpoch", "int32", "0+"),
  field("partitionEpoch", "int32", "0+"),
  field("directories", "[]uuid", "0+"),
  field("eligibleLeaderReplicas", "[]int32", "0+; tag 1"),
  field("lastKnownElr", "[]int32", "0+; tag 2"),
  // Kafka has these untagged, after the ISR. Here they are tagged, since older logs lack them.
  field("removingReplicas", "[]int32", "0+; tag 10000"),
  field("addingReplicas", "[]int32", "0+; tag 10001"),
]);

const config = message<ConfigRecord>("ConfigRecord", options, [
  field("resourceType", "int8", "0+"),
  field("resourceName", "string", "0+"),
  field("name", "string", "0+"),
  field("value", "string", "0+; null 0+"),
]);

const partitionChange = message<PartitionChangeRecord>("PartitionChangeRecord", options, [
  field("partitionId", "int32", "0+"),
  field("topicId", "uuid", "0+"),
  field("isr", "[]int32", "0+; null 0+; tag 0; = null"),
  field("leader", "int32", "0+; tag 1; = -2"),
  field("replicas", "[]int32", "0+; null 0+; tag 2; = null"),
  field("removingReplicas", "[]int32", "0+; null 0+; tag 3; = null"),
  field("addingReplicas", "[]int32", "0+; null 0+; tag 4; = null"),
  field("eligibleLeaderReplicas", "[]int32", "0+; null 0+; tag 6; = null"),
  field("lastKnownElr", "[]int32", "0+; null 0+; tag 7; = null"),
  field("directories", "[]uuid", "0+; null 0+; tag 8; = null"),
]);

const fenceBroker = message<FenceBrokerRecord>("FenceBrokerRecord", options, [
  field("id", "int32", "0+"),
  field("epoch", "int64", "0+"),
]);

const unfenceBroker = message<UnfenceBrokerRecord>("UnfenceBrokerRecord", options, [
  field("id", "int32", "0+"),
  field("epoch", "int64", "0+"),
]);

const removeTopic = message<RemoveTopicRecord>("RemoveTopicRecord", options, [
  field("topicId", "uuid", "0+"),
]);

const featureLevel = message<FeatureLevelRecord>("FeatureLevelRecord", options, [
  field("name", "string", "0+"),
  field("featureLevel", "int16", "0+"),
]);

const producerIds = message<ProducerIdsRecord>("ProducerIdsRecord", options, [
  field("brokerId", "int32", "0+"),
  field("brokerEpoch", "int64", "0+"),
  field("nextProducerId", "int64", "0+"),
]);

const brokerRegistrationChange = message<BrokerRegistrationChangeRecord>(
  "BrokerRegistrationChangeRecord",
  options,
  [
    field("brokerId", "int32", "0+"),
    field("brokerEpoch", "int64", "0+"),
    field("fenced", "int8", "0+; tag 0"),
    field("inControlledShutdown", "int8", "0+; tag 1"),
    field("logDirs", "[]uuid", "0+; null 0+; tag 2; = null"),
  ],
);

const noOp = message<NoOpRecord>("NoOpRecord", options, []);

// Kafka gives each ACL a random id. Here its fields identify it, so both records have all of them.
const aclFields = [
  field("resourceType", "int8", "0+"),
  field("resourceName", "string", "0+"),
  field("patternType", "int8", "0+"),
  field("principal", "string", "0+"),
  field("host", "string", "0+"),
  field("operation", "int8", "0+"),
  field("permissionType", "int8", "0+"),
];
const acl = message<AclFields>("AccessControlEntryRecord", options, aclFields);
const removeAcl = message<AclFields>("RemoveAccessControlEntryRecord", options, aclFields);

const credential = message<UserScramCredentialRecord>("UserScramCredentialRecord", options, [
  field("name", "string", "0+"),
  field("mechanism", "int8", "0+"),
  field("salt", "bytes", "0+"),
  field("storedKey", "bytes", "0+"),
  field("serverKey", "bytes", "0+"),
  field("iterations", "int32", "0+"),
]);

const removeCredential = message<RemoveUserScramCredentialRecord>(
  "RemoveUserScramCredentialRecord",
  options,
  [field("name", "string", "0+"), field("mechanism", "int8", "0+")],
);

const clientQuota = message<ClientQuotaRecord>("ClientQuotaRecord", options, [
  list("entity", "EntityData", "0+", [
    field("entityType", "string", "0+"),
    field("entityName", "string", "0+; null 0+"),
  ]),
  field("key", "string", "0+"),
  field("value", "float64", "0+"),
  field("remove", "bool", "0+"),
]);

const topicMirror = message<TopicMirrorRecord>("TopicMirrorRecord", options, [
  field("topicId", "uuid", "0+"),
  struct("mirror", "TopicMirror", "0+", topicMirrorFields),
]);

const mirrorNote = message<MirrorNoteRecord>("MirrorNoteRecord", options, [
  field("key", "string", "0+"),
  field("value", "string", "0+; null 0+"),
]);

const topicTier = message<RecordValues["TopicTier"]>("TopicTierRecord", options, [
  field("topicId", "uuid", "0+"),
  field("tierId", "int64", "0+"),
]);

const tierPointer = message<RecordValues["TierPointer"]>("TierPointerRecord", options, [
  field("topicId", "uuid", "0+"),
  field("partition", "int32", "0+"),
  struct("pointer", "TierPointer", "0+", [
    field("start", "int64", "0+"),
    field("end", "int64", "0+"),
    field("sequence", "int64", "0+"),
    field("key", "string", "0+"),
    field("previousKey", "string", "0+"),
    field("startPosition", "int64", "0+"),
    field("endPosition", "int64", "0+"),
    // Producers choose timestamps, and may exceed the integers that a number holds exactly.
    field("maxTimestamp", "float64", "0+"),
    field("youngestMs", "float64", "0+"),
    list("epochs", "EpochStart", "0+", [field("epoch", "int32", "0+"), field("start", "int64", "0+")]),
  ]),
]);

const retiredTier = message<RecordValues["RetiredTier"]>("RetiredTierRecord", options, [
  field("folder", "string", "0+"),
  field("isEmptied", "bool", "0+"),
]);

const storeMarker = message<RecordValues["StoreMarker"]>("StoreMarkerRecord", options, [
  field("name", "string", "0+"),
  field("foundBy", "[]int64", "0+"),
]);

interface RecordType<Name extends RecordName = RecordName> {
  readonly id: number;
  readonly name: Name;
  readonly schema: MessageSchema<RecordValues[Name]>;
}

function recordType<Name extends RecordName>(
  id: number,
  name: Name,
  schema: MessageSchema<RecordValues[Name]>,
): RecordType<Name> {
  return { id, name, schema };
}

const recordTypes: { readonly [Name in RecordName]: RecordType<Name> } = {
  RegisterBroker: recordType(0, "RegisterBroker", registerBroker),
  UnregisterBroker: recordType(1, "UnregisterBroker", unregisterBroker),
  Topic: recordType(2, "Topic", topic),
  Partition: recordType(3, "Partition", partition),
  Config: recordType(4, "Config", config),
  PartitionChange: recordType(5, "PartitionChange", partitionChange),
  FenceBroker: recordType(7, "FenceBroker", fenceBroker),
  UnfenceBroker: recordType(8, "UnfenceBroker", unfenceBroker),
  RemoveTopic: recordType(9, "RemoveTopic", removeTopic),
  UserScramCredential: recordType(11, "UserScramCredential", credential),
  FeatureLevel: recordType(12, "FeatureLevel", featureLevel),
  ClientQuota: recordType(14, "ClientQuota", clientQuota),
  ProducerIds: recordType(15, "ProducerIds", producerIds),
  BrokerRegistrationChange: recordType(17, "BrokerRegistrationChange", brokerRegistrationChange),
  AccessControlEntry: recordType(18, "AccessControlEntry", acl),
  RemoveAccessControlEntry: recordType(19, "RemoveAccessControlEntry", removeAcl),
  NoOp: recordType(20, "NoOp", noOp),
  RemoveUserScramCredential: recordType(22, "RemoveUserScramCredential", removeCredential),
  // Kafka has no such records.
  TopicMirror: recordType(10_000, "TopicMirror", topicMirror),
  MirrorNote: recordType(10_001, "MirrorNote", mirrorNote),
  TopicTier: recordType(10_002, "TopicTier", topicTier),
  TierPointer: recordType(10_003, "TierPointer", tierPointer),
  RetiredTier: recordType(10_004, "RetiredTier", retiredTier),
  StoreMarker: recordType(10_005, "StoreMarker", storeMarker),
};

const frameVersion = 1;

const typesById: ReadonlyMap<number, RecordType> = new Map(
  Object.values(recordTypes).map((type): [number, RecordType] => [type.id, type as unknown as RecordType]),
);

export function encodeRecord(record: NewRecord): Uint8Array {
  const type = recordTypes[record.type];
  const version = type.schema.versions.max;
  const writer = new Writer(128);
  writer.uvarint(frameVersion);
  writer.uvarint(type.id);
  writer.uvarint(version);
  writeMessage(writer, type.schema as RecordType["schema"], version, record);
  return joinChunks(writer.finish());
}

/** Throws BrokerError UNSUPPORTED_VERSION for records of a newer release, ProtocolError for damaged bytes. */
export function decodeRecord(bytes: Uint8Array): MetadataRecord {
  const reader = new Reader(bytes, 0);
  const frame = reader.uvarint();
  if (frame > frameVersion) refuseNewer("frame version", frame, `version ${frameVersion}`);
  if (frame !== frameVersion) throw new ProtocolError(`metadata record: ${frame} is not a frame version`);
  const id = reader.uvarint();
  const type = typesById.get(id);
  if (type === undefined) refuseNewer("type", id, `types ${[...typesById.keys()].join(", ")}`);
  const version = reader.uvarint();
  const { min, max } = type.schema.versions;
  if (version > max) refuseNewer(`version of ${type.name}`, version, `versions ${min} to ${max}`);
  const value = readMessage(reader, type.schema, version);
  reader.finish();
  return { type: type.name, ...value } as MetadataRecord;
}

function refuseNewer(what: string, found: number, known: string): never {
  throw new BrokerError(
    "UNSUPPORTED_VERSION",
    `the ${what} is ${found} in a metadata record, and this release knows ${known}: ` +
      "start the newer release that wrote the log",
  );
}
