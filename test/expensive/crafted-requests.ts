// test: expensive requests whose cost the fields of their API do not show: it lies in compressed records,
// in a regular expression, in the size of the response, or in what earlier requests have stored.
import { limits } from "../../base/limits.ts";
import { realCodecs } from "../../base/real/codecs.ts";
import { buildBatch, type RecordToWrite } from "../../proto/batch/build.ts";
import { batchHeaderBytes, batchOverheadBytes, writeInt32 } from "../../proto/batch/header.ts";
import { renewCrc } from "../../proto/batch/walk.ts";
import { type ApiName, apis } from "../../proto/kafka/apis.ts";
import { encodeSubscription } from "../../proto/kafka/consumer-protocol.ts";
import { decodeResponse } from "../../proto/kafka/frames.ts";
import {
  frameOf,
  knownGroup,
  type RequestFixture,
  smallBatch,
  type User,
  wideTopic,
} from "./request-fixture.ts";

export interface CraftedCase {
  readonly api: ApiName;
  readonly name: string;
  readonly user?: User;
  /** The broker closes the connection, because the request is beyond a limit. */
  readonly isRefused?: true;
  /** Every item has to succeed. Otherwise the broker would not do the expensive work. */
  readonly succeeds?: true;
  /** The requests, which are sent at once on one connection. */
  frames(fixture: RequestFixture): Promise<Uint8Array[]> | Uint8Array[];
}

const items = limits.requestItemsMax - 20;
const topic = wideTopic.name;

function times<Item>(length: number, make: (index: number) => Item): Item[] {
  return Array.from({ length }, (_, index) => make(index));
}

function zstdBatch(records: RecordToWrite[], fields: object = {}): Uint8Array {
  return buildBatch({ codecs: realCodecs, compression: "zstd", records, ...fields });
}

/** A few kilobytes that hold 120 MiB. */
function zeros(fields: object = {}): Uint8Array {
  return zstdBatch([{ key: null, value: Buffer.alloc(120 << 20), timestamp: 1 }], fields);
}

/** One record, and then as many empty frames as are allowed. Each frame takes a call of the library. */
function emptyFrames(): Uint8Array {
  const empty = realCodecs.compress("zstd", new Uint8Array(0));
  const first = zstdBatch([{ key: null, value: null, timestamp: 1 }]);
  const bytes = Buffer.concat([first, ...times(limits.batchPiecesMax - 1, () => empty)]);
  writeInt32(bytes, batchOverheadBytes - 4, bytes.length - batchOverheadBytes);
  renewCrc(bytes, 0, realCodecs);
  return bytes;
}

/** Records that consist of empty headers, which take two bytes each. */
function manyHeaders(): Uint8Array {
  const records = limits.headersPerBatchMax / limits.headersPerRecordMax;
  const headers = times(limits.headersPerRecordMax, () => ({ key: "", value: null }));
  return zstdBatch(times(records, () => ({ key: null, value: null, timestamp: 2, headers })));
}

function produce(name: string, batches: readonly Uint8Array[], fields: object = {}): Uint8Array {
  const partitionData = batches.map((records, index) => ({ index, records }));
  return frameOf("Produce", { acks: 1, timeoutMs: 30_000, topicData: [{ name, partitionData }], ...fields });
}

/** A request of the largest size, whose first list has as many empty items as fit. */
function filledFrame(api: ApiName, version: number, item: readonly number[]): Uint8Array[] {
  const head = frameOf(api, api === "Metadata" ? { topics: [] } : {}, version).subarray(0, 23);
  const count = Math.min(1_300_000, Math.floor((limits.frameBytesMax - 100) / item.length));
  const frame = Buffer.alloc(limits.frameBytesMax + 4);
  frame.set(head);
  frame.writeInt32BE(limits.frameBytesMax);
  frame.writeInt32BE(count, head.length);
  frame.fill(Buffer.from(item), head.length + 4, head.length + 4 + count * item.length);
  return [frame];
}

function join(
  groupId: string,
  groupInstanceId: string,
  protocols: readonly object[],
  memberId = "",
): Uint8Array {
  const rebalanceTimeoutMs = 60_000;
  const timeouts = { sessionTimeoutMs: 60_000, rebalanceTimeoutMs };
  return frameOf("JoinGroup", {
    groupId,
    memberId,
    groupInstanceId,
    protocolType: "consumer",
    protocols,
    ...timeouts,
  });
}

function subscribe(groupId: string, subscribedTopicRegex: string): Uint8Array {
  const member = { groupId, memberId: "one", rebalanceTimeoutMs: 1_000, topicPartitions: [] };
  return frameOf("ConsumerGroupHeartbeat", { ...member, subscribedTopicRegex });
}

const records: readonly CraftedCase[] = [
  {
    api: "Produce",
    name: "batches that decompress to the limit",
    succeeds: true,
    frames: () => [produce(topic, new Array(8).fill(zeros()))],
  },
  {
    api: "Produce",
    name: "such batches in many requests",
    succeeds: true,
    frames: () => new Array(8).fill(produce("name-1", [zeros()])),
  },
  {
    api: "Produce",
    name: "such batches in a transaction",
    succeeds: true,
    async frames(fixture) {
      using coordinator = await fixture.connect("transactions");
      const transactionalId = "zeros";
      const producer = await coordinator.call("InitProducerId", {
        transactionalId,
        transactionTimeoutMs: 60_000,
      });
      const batch = zeros({ ...producer, baseSequence: 0, isTransactional: true });
      return [produce(topic, new Array(8).fill(batch), { transactionalId })];
    },
  },
  {
    api: "Produce",
    name: "a batch of empty zstd frames",
    succeeds: true,
    frames: () => [produce("name-2", [emptyFrames()])],
  },
  {
    api: "Produce",
    name: "the largest request of uncompressed batches",
    succeeds: true,
    frames() {
      const value = Buffer.alloc(1_000_000 - batchHeaderBytes);
      const batch = buildBatch({ codecs: realCodecs, records: [{ key: null, value, timestamp: 1 }] });
      return [produce(topic, new Array(100).fill(batch))];
    },
  },
  {
    api: "Produce",
    name: "many partitions of a topic with the longest name",
    isRefused: true,
    frames: () => [produce("x".repeat(32_000), new Array(100_000).fill(smallBatch()))],
  },
  {
    api: "ListOffsets",
    name: "lookups by time in batches of empty headers",
    succeeds: true,
    async frames(fixture) {
      await fixture.createTopics(["headers"], 8);
      using leader = await fixture.connect("controller");
      const batch = manyHeaders();
      await leader.send(produce("headers", new Array(8).fill(batch), { acks: -1 }));
      return [2, -3].map((timestamp) => {
        const partitions = times(8, (partitionIndex) => ({ partitionIndex, timestamp }));
        return frameOf("ListOffsets", { topics: [{ name: "headers", partitions }] });
      });
    },
  },
  {
    api: "Fetch",
    name: "sessions of partitions that it may not read",
    user: "nobody",
    frames() {
      const topics = [
        { topic, partitions: times(limits.partitionsPerBrokerMax, (partition) => ({ partition })) },
      ];
      return new Array(8).fill(frameOf("Fetch", { replicaId: -1, sessionEpoch: 0, topics }, 12));
    },
  },
];

const groups: readonly CraftedCase[] = [
  {
    api: "OffsetCommit",
    name: "the longest group id in every record",
    succeeds: true,
    frames() {
      const topics = [
        { name: topic, partitions: times(items, (index) => ({ partitionIndex: index % 500 })) },
      ];
      return [frameOf("OffsetCommit", { groupId: "g".repeat(limits.groupIdBytesMax), topics })];
    },
  },
  {
    api: "OffsetFetch",
    name: "all offsets of one group again and again",
    succeeds: true,
    frames: () => [
      frameOf("OffsetFetch", { groups: times(items, () => ({ groupId: knownGroup, topics: null })) }),
    ],
  },
  {
    api: "JoinGroup",
    name: "two members without a common protocol",
    frames: () =>
      ["a", "b"].flatMap((member) =>
        [50, 20_000].map((count) =>
          join(
            `strangers-${count}`,
            member,
            times(count, (index) => ({ name: `${member}-${index}` })),
          ),
        ),
      ),
  },
  {
    api: "JoinGroup",
    name: "the same metadata of the largest size twice",
    async frames(fixture) {
      using coordinator = await fixture.connect("groups");
      const protocols = [{ name: "range", metadata: Buffer.alloc(limits.groupRequestBytesMax) }];
      const joined = await coordinator.send(join("large", "one", protocols));
      const { memberId } = decodeResponse(apis.JoinGroup, apis.JoinGroup.offered.max, joined!).body;
      return [join("large", "one", protocols, memberId)];
    },
  },
  {
    api: "JoinGroup",
    name: "subscriptions of the largest size",
    frames: () =>
      ["a", "b"].map((name) => {
        const metadata = encodeSubscription({ topics: new Array(3_900_000).fill(name) });
        return join("subscribers", "one", [{ name: "range", metadata }]);
      }),
  },
  {
    api: "SyncGroup",
    name: "an assignment of the largest size",
    succeeds: true,
    async frames(fixture) {
      using coordinator = await fixture.connect("groups");
      const groupId = "assigned";
      const joined = await coordinator.send(join(groupId, "one", [{ name: "range" }]));
      const { memberId, generationId } = decodeResponse(
        apis.JoinGroup,
        apis.JoinGroup.offered.max,
        joined!,
      ).body;
      const assignments = [{ memberId, assignment: Buffer.alloc(limits.groupRequestBytesMax) }];
      return [frameOf("SyncGroup", { groupId, groupInstanceId: "one", memberId, generationId, assignments })];
    },
  },
  {
    api: "ConsumerGroupHeartbeat",
    name: "a regular expression that is slow to compile",
    frames: () => [subscribe("compile", "(.{1000})".repeat(455))],
  },
  {
    api: "ConsumerGroupHeartbeat",
    name: "a regular expression that is slow to match",
    succeeds: true,
    async frames(fixture) {
      const longName = (index: number): string =>
        (index * 2_654_435_761).toString(2).repeat(8).slice(0, 240) + index;
      await fixture.createTopics(times(6, longName), 1);
      return [subscribe("match", `${"(.?){1000}".repeat(2)}.*1.{100}x`)];
    },
  },
];

const administration: readonly CraftedCase[] = [
  {
    api: "Metadata",
    name: "a hidden topic again and again",
    user: "nobody",
    frames: () => [frameOf("Metadata", { topics: times(50_000, () => ({ name: topic })) }, 9)],
  },
  {
    api: "Metadata",
    name: "the largest frame of empty names",
    isRefused: true,
    frames: () => filledFrame("Metadata", 1, [0, 0]),
  },
  {
    api: "DescribeGroups",
    name: "the largest frame of long names that are not UTF-8",
    isRefused: true,
    frames: () => filledFrame("DescribeGroups", 0, [0x20, 0, ...new Array(0x2000).fill(0xff)]),
  },
  {
    api: "DescribeConfigs",
    name: "all settings of a broker again and again",
    succeeds: true,
    frames({ brokers }) {
      const resource = { resourceType: 4, resourceName: String(brokers.controller), configurationKeys: null };
      const resources = new Array(items).fill(resource);
      return [frameOf("DescribeConfigs", { resources, includeSynonyms: true, includeDocumentation: true })];
    },
  },
  {
    api: "CreateTopics",
    name: "topics with the most partitions",
    frames() {
      const numPartitions = limits.partitionsPerTopicMax;
      const topics = times(limits.topicsMax, (index) => ({
        name: `new-${index}`,
        numPartitions,
        replicationFactor: 3,
      }));
      return [frameOf("CreateTopics", { topics, validateOnly: true, timeoutMs: 30_000 })];
    },
  },
  {
    api: "CreateTopics",
    name: "misspelt settings",
    frames() {
      const topics = times(limits.topicsMax, (index) => {
        return {
          name: `new-${index}`,
          configs: [{ name: `${index}`.padEnd(100, "retention.ms"), value: "" }],
        };
      });
      return [frameOf("CreateTopics", { topics, validateOnly: true, timeoutMs: 30_000 })];
    },
  },
  {
    api: "CreatePartitions",
    name: "the most partitions for every topic",
    frames() {
      const count = limits.partitionsPerTopicMax;
      const topics = times(200, (index) => ({ name: `name-${index}`, count, assignments: null }));
      return [frameOf("CreatePartitions", { topics, validateOnly: true, timeoutMs: 30_000 })];
    },
  },
  {
    api: "IncrementalAlterConfigs",
    name: "long lists that are added and subtracted",
    frames() {
      const configs = [{ name: "cleanup.policy", configOperation: 2, value: "delete,".repeat(4_000) }];
      const resources = times(150, (index) => ({ resourceType: 2, resourceName: `name-${index}`, configs }));
      return [frameOf("IncrementalAlterConfigs", { resources, validateOnly: true })];
    },
  },
  {
    api: "DeleteAcls",
    name: "filters that have to read every ACL",
    async frames(fixture) {
      using admin = await fixture.connect("controller");
      const count = limits.securityChangesPerRequestMax;
      const acl = { resourceType: 2, resourcePatternType: 3, host: "*", operation: 3, permissionType: 3 };
      const creations = times(count, (index) => ({
        ...acl,
        resourceName: `t${index}`,
        principal: "User:other",
      }));
      await admin.call("CreateAcls", { creations });
      const filter = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 };
      const names = { resourceNameFilter: null, principalFilter: null };
      const filters = times(count, (index) => ({ ...filter, ...names, hostFilter: `host-${index}` }));
      return [frameOf("DeleteAcls", { filters })];
    },
  },
];

export const craftedCases: readonly CraftedCase[] = [...records, ...groups, ...administration];
