// core: the metadata as a state machine for cluster/machine, and its snapshots. A snapshot lists the records
// that rebuild the image in a fixed order, so equal images have equal bytes:
//
//     format uvarint (1) | end int64 | epoch int32 | count uvarint | per record: length uvarint, record

import { configResourceTypes } from "../../proto/config-resources.ts";
import { BrokerError, ProtocolError } from "../../proto/errors.ts";
import { Reader } from "../../proto/kafka/reader.ts";
import { joinChunks, Writer } from "../../proto/kafka/writer.ts";
import { applyRecord, applyRecords, ImageDraft, type MetadataLogEntry } from "./apply.ts";
import {
  deltaBetween,
  emptyImage,
  type MetadataDelta,
  type MetadataImage,
  type PartitionImage,
} from "./image.ts";
import { decodeRecord, encodeRecord, type NewRecord } from "./records.ts";
import { securityRecords } from "./security-image.ts";
import { tierRecords } from "./tiers-image.ts";

const snapshotFormat = 1;

export const metadataMachine = {
  name: "metadata",
  initial: emptyImage,
  replay(
    state: MetadataImage,
    entries: readonly MetadataLogEntry[],
  ): { state: MetadataImage; change: MetadataDelta } {
    const { image, delta } = applyRecords(state, entries);
    return { state: image, change: delta };
  },
  encode: encodeRecord,
  decode: decodeRecord,
  snapshots: { encode: encodeImage, decode: decodeImage, between: deltaBetween },
} as const;

export function encodeImage(image: MetadataImage): Uint8Array {
  const records = [...imageRecords(image)].map(encodeRecord);
  const writer = new Writer(records.reduce((sum, record) => sum + record.length + 5, 32));
  writer.uvarint(snapshotFormat);
  writer.int64(image.end);
  writer.int32(image.epoch);
  writer.uvarint(records.length);
  for (const record of records) {
    writer.uvarint(record.length);
    writer.raw(record);
  }
  return joinChunks(writer.finish());
}

/** Throws BrokerError UNSUPPORTED_VERSION for a newer format, ProtocolError for damaged bytes. */
export function decodeImage(bytes: Uint8Array): MetadataImage {
  const reader = new Reader(bytes, 0);
  const format = reader.uvarint();
  if (format > snapshotFormat) {
    throw new BrokerError(
      "UNSUPPORTED_VERSION",
      `the metadata snapshot has format ${format}, and this release reads format ${snapshotFormat}: ` +
        "start the newer release that wrote it",
    );
  }
  if (format !== snapshotFormat) throw new ProtocolError(`metadata snapshot: ${format} is not a format`);
  const end = reader.int64();
  const epoch = reader.int32();
  const count = reader.uvarint();
  const draft = new ImageDraft(emptyImage);
  for (let index = 0; index < count; index++) {
    const record = decodeRecord(reader.view(reader.uvarint()));
    // Registrations in a snapshot hold their epoch, so no offset is needed.
    applyRecord(draft, record, -1);
  }
  reader.finish();
  return draft.finish({ end, epoch }).image;
}

function* imageRecords(image: MetadataImage): Generator<NewRecord> {
  for (const [name, featureLevel] of sorted(image.features))
    yield { type: "FeatureLevel", name, featureLevel };
  for (const [, broker] of sorted(image.brokers)) {
    yield {
      type: "RegisterBroker",
      brokerId: broker.id,
      incarnationId: broker.incarnationId,
      brokerEpoch: broker.epoch,
      endPoints: broker.listeners,
      rack: broker.rack,
      parentId: broker.parentId ?? -1,
      hasRemoteStore: broker.hasRemoteStore === true,
      fenced: broker.fenced,
      inControlledShutdown: broker.inControlledShutdown,
      logDirs: broker.directoryIds,
      peerHost: broker.peerHost,
      peerPort: broker.peerPort,
      versionMin: broker.versions.min,
      versionMax: broker.versions.max,
    };
  }
  // As two records that cancel out, so that every release can read them. No topic has an empty name.
  for (const topicId of image.removedTopicIds) {
    yield { type: "Topic", name: "", topicId };
    yield { type: "RemoveTopic", topicId };
  }
  for (const [topicId, topic] of sorted(image.topics)) {
    yield { type: "Topic", name: topic.name, topicId };
    for (const partition of topic.partitions) yield recordOf(partition);
  }
  for (const [topicId, mirror] of sorted(image.mirrors)) yield { type: "TopicMirror", topicId, mirror };
  for (const [key, value] of sorted(image.mirrorNotes)) yield { type: "MirrorNote", key, value };
  for (const [key, values] of sorted(image.configs)) {
    const resourceType =
      configResourceTypes[key.slice(0, key.indexOf(":")) as keyof typeof configResourceTypes];
    const resourceName = key.slice(key.indexOf(":") + 1);
    for (const [name, value] of sorted(values))
      yield { type: "Config", resourceType, resourceName, name, value };
  }
  yield { type: "ProducerIds", brokerId: -1, brokerEpoch: -1, nextProducerId: image.nextProducerId };
  yield* securityRecords(image);
  yield* tierRecords(image);
}

function recordOf(partition: PartitionImage): NewRecord {
  return {
    type: "Partition",
    partitionId: partition.partition,
    topicId: partition.topicId,
    replicas: partition.replicas,
    isr: partition.isr,
    leader: partition.leader,
    leaderEpoch: partition.leaderEpoch,
    partitionEpoch: partition.partitionEpoch,
    directories: partition.directories,
    eligibleLeaderReplicas: partition.elr,
    lastKnownElr: partition.lastKnownElr,
    removingReplicas: partition.removing,
    addingReplicas: partition.adding,
  };
}

function sorted<Key extends string | number, Value>(map: ReadonlyMap<Key, Value>): [Key, Value][] {
  return [...map].sort(([one], [other]) => (one < other ? -1 : one > other ? 1 : 0));
}
