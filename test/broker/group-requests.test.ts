// test: encoded group requests to an embedded cluster of two brokers: the responses that clients of each
// version expect, and the error codes for invalid requests, which change nothing.
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { Connection } from "../../client/connection/connection.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { type ApiName, apis, type RequestOf, type ResponseOf } from "../../proto/kafka/apis.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import { Cluster } from "../../testing/index.ts";
import { subscription } from "../support/coordinator/group-fixture.ts";

let cluster: Cluster;
let connections: Connection[] = [];
let groupId = "";
let runs = 0;
/** Connections to the coordinator of `groupId`, and to the other broker. */
let coordinator: Connection;
let other: Connection;

type Versions = { version?: number; at?: Connection };

function send<Name extends ApiName>(
  name: Name,
  request: Input<RequestOf<Name>>,
  { version, at = coordinator }: Versions = {},
): Promise<ResponseOf<Name>> {
  const versions = version === undefined ? {} : { versions: { min: version, max: version } };
  const api = apis[name] as (typeof apis)[Name];
  return at.request(api as never, request as never, versions) as Promise<ResponseOf<Name>>;
}

async function findCoordinator(key: string): Promise<number> {
  for (;;) {
    const found = await send("FindCoordinator", { key }, { version: 3, at: connections[0]! });
    if (found.errorCode === ErrorCode.NONE) return found.nodeId;
    expect(found.errorCode).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE);
  }
}

beforeAll(async () => {
  const settings = {
    "group.min.session.timeout.ms": 6_000,
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": 4,
  };
  cluster = await Cluster.start({ brokers: 2, settings });
  await cluster.createTopic("flights", { partitions: 3 });
  const env = realClientEnv();
  const options = { clientId: "test", connectTimeoutMs: 5_000, requestTimeoutMs: 20_000 };
  connections = await Promise.all(
    cluster.bootstrap.split(",").map((address) => {
      const [host, port] = address.split(":");
      return Connection.open(env, { host: host!, port: Number(port) }, options);
    }),
  );
});

afterAll(async () => {
  for (const connection of connections) connection.close();
  await cluster?.stop();
});

beforeEach(async () => {
  groupId = `group-${++runs}`;
  const leader = await findCoordinator(groupId);
  [coordinator, other] =
    leader === 1 ? [connections[0]!, connections[1]!] : [connections[1]!, connections[0]!];
  // The broker learns that it is the leader shortly after the response.
  for (;;) {
    const { errorCode } = await send("Heartbeat", { groupId, memberId: "m", generationId: 1 });
    if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) return;
  }
});

const joinBody = (change: Input<RequestOf<"JoinGroup">> = {}): Input<RequestOf<"JoinGroup">> => ({
  groupId,
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 10_000,
  protocolType: "consumer",
  protocols: [{ name: "range", metadata: subscription("flights") }],
  ...change,
});

/** Creates a stable group with one member, with these versions of JoinGroup and SyncGroup. */
async function member({ join = 9, sync = 5 } = {}): Promise<{ memberId: string; generationId: number }> {
  const first = await send("JoinGroup", joinBody(), { version: join });
  const { memberId } = first;
  const joined = join < 4 ? first : await send("JoinGroup", joinBody({ memberId }), { version: join });
  const { generationId } = joined;
  const assignments = [{ memberId, assignment: new Uint8Array([1]) }];
  const synced = await send("SyncGroup", { groupId, memberId, generationId, assignments }, { version: sync });
  expect([joined.errorCode, synced.errorCode, [...synced.assignment]]).toEqual([0, 0, [1]]);
  return { memberId, generationId };
}

type Committer = { memberId?: string; generationId?: number };
const commitBody = (offset: number, who: Committer = {}, partition = 0, topic = "flights") => ({
  groupId,
  memberId: who.memberId ?? "",
  generationIdOrMemberEpoch: who.generationId ?? -1,
  topics: [{ name: topic, partitions: [{ partitionIndex: partition, committedOffset: offset }] }],
});
const commit = async (...given: Parameters<typeof commitBody>): Promise<number> =>
  (await send("OffsetCommit", commitBody(...given))).topics[0]!.partitions[0]!.errorCode;
const flights = (...partitionIndexes: number[]) => [{ name: "flights", partitionIndexes }];
async function committed(): Promise<number> {
  const { groups } = await send("OffsetFetch", { groups: [{ groupId, topics: flights(0) }] }, { version: 9 });
  return groups[0]!.topics[0]!.partitions[0]!.committedOffset;
}

describe("members, by version", () => {
  it("a session outside of the broker's bounds is refused", async () => {
    for (const sessionTimeoutMs of [5_999, 1_800_001, 0, -1])
      for (const version of [0, 9]) {
        const { errorCode } = await send("JoinGroup", joinBody({ sessionTimeoutMs }), { version });
        expect(errorCode).toBe(ErrorCode.INVALID_SESSION_TIMEOUT);
      }
  });

  it("every version makes a stable group; 0 has no rebalance timeout", async () => {
    for (let version = 0; version <= 9; version++) {
      const one = await member({ join: version, sync: Math.min(version, 5) });
      const left = await send("LeaveGroup", { groupId, memberId: one.memberId }, { version: 1 });
      expect(left.errorCode).toBe(0);
    }
  });

  it("LeaveGroup 0 to 2 has one member and one error code; 3 and newer have a list", async () => {
    const { memberId } = await member();
    for (const version of [0, 1, 2]) {
      const response = await send("LeaveGroup", { groupId, memberId: "nobody" }, { version });
      expect(response.errorCode).toBe(ErrorCode.UNKNOWN_MEMBER_ID);
    }
    for (const version of [3, 4, 5]) {
      const response = await send("LeaveGroup", { groupId, members: [{ memberId: "nobody" }] }, { version });
      expect(response.errorCode).toBe(0);
      expect(response.members.map((one) => one.errorCode)).toEqual([ErrorCode.UNKNOWN_MEMBER_ID]);
    }
    const members = [{ memberId }, { memberId }];
    const response = await send("LeaveGroup", { groupId, members }, { version: 5 });
    expect(response.members.map((one) => one.errorCode)).toEqual([0, ErrorCode.UNKNOWN_MEMBER_ID]);
  });

  it("errors of JoinGroup can be decoded in every version", async () => {
    for (let version = 0; version <= 9; version++) {
      const response = await send("JoinGroup", joinBody({ memberId: "nobody" }), { version });
      // Versions before 7 have no null here; all versions have "".
      expect(response).toMatchObject({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID, protocolName: "" });
      expect(response).toMatchObject({ memberId: "nobody", generationId: -1 });
      const elsewhere = await send("JoinGroup", joinBody(), { version, at: other });
      expect(elsewhere.errorCode).toBe(ErrorCode.NOT_COORDINATOR);
    }
  });
});

describe("offsets, by version", () => {
  it("OffsetFetch 1 to 7 has one group, 8 and newer many; unknown groups are no error", async () => {
    expect(await commit(5)).toBe(0);
    for (let version = 1; version <= 7; version++) {
      const response = await send("OffsetFetch", { groupId, topics: flights(0, 2) }, { version });
      expect(response.errorCode).toBe(0);
      const [topic] = response.topics;
      expect(topic!.partitions.map((one) => [one.committedOffset, one.errorCode])).toEqual([
        [5, 0],
        [-1, 0],
      ]);
      const stranger = await send("OffsetFetch", { groupId, topics: [] }, { version });
      expect(stranger).toMatchObject({ errorCode: 0, topics: [] });
    }
    for (const version of [8, 9]) {
      const groups = [{ groupId, topics: flights(0) }];
      const response = await send("OffsetFetch", { groups }, { version });
      expect(response.groups[0]).toMatchObject({ groupId, errorCode: 0 });
      expect(response.groups[0]!.topics[0]!.partitions[0]!.committedOffset).toBe(5);
    }
  });

  it("from version 2 of OffsetFetch on, null topics stand for all topics of the group", async () => {
    expect([await commit(5), await commit(6, {}, 2)]).toEqual([0, 0]);
    const offsets = (topics: { partitions: { committedOffset: number }[] }[]) =>
      topics.flatMap(({ partitions }) => partitions.map(({ committedOffset }) => committedOffset));
    for (const version of [2, 5, 7]) {
      const { topics } = await send("OffsetFetch", { groupId, topics: null }, { version });
      expect(offsets(topics)).toEqual([5, 6]);
    }
    const { groups } = await send("OffsetFetch", { groups: [{ groupId, topics: null }] }, { version: 9 });
    expect(offsets(groups[0]!.topics)).toEqual([5, 6]);
  });

  it("other brokers return NOT_COORDINATOR, in the field of each version", async () => {
    const code = ErrorCode.NOT_COORDINATOR;
    const one = await send("OffsetFetch", { groupId, topics: flights(0) }, { version: 1, at: other });
    expect(one.topics[0]!.partitions[0]).toMatchObject({ errorCode: code, committedOffset: -1 });
    for (const version of [2, 7]) {
      const { errorCode } = await send(
        "OffsetFetch",
        { groupId, topics: flights(0) },
        { version, at: other },
      );
      expect(errorCode).toBe(code);
    }
    const groups = [{ groupId, topics: flights(0) }];
    const many = await send("OffsetFetch", { groups }, { version: 9, at: other });
    expect(many.groups.map(({ errorCode }) => errorCode)).toEqual([code]);
  });

  it("commits of every version are stored", async () => {
    const who = await member();
    for (let version = 2; version <= 9; version++) {
      const response = await send("OffsetCommit", commitBody(version, who), { version });
      expect(response.topics[0]!.partitions).toEqual([{ partitionIndex: 0, errorCode: 0 }]);
      expect(await committed()).toBe(version);
    }
  });

  it("a topic that is twice in a commit is twice in the response", async () => {
    const partitions = (partitionIndex: number) => [{ partitionIndex, committedOffset: 7 }];
    const topics = [0, 1].map((index) => ({ name: "flights", partitions: partitions(index) }));
    const response = await send("OffsetCommit", { groupId, generationIdOrMemberEpoch: -1, topics });
    expect(response.topics.map((topic) => topic.partitions[0]!.errorCode)).toEqual([0, 0]);
  });
});

describe("finding and listing", () => {
  it("FindCoordinator creates the topic, in every version", async () => {
    for (const version of [0, 1, 2, 3]) {
      const response = await send("FindCoordinator", { key: groupId }, { version });
      expect(response.errorCode).toBe(0);
      expect(response.port).toBeGreaterThan(0);
    }
    for (const version of [4, 5, 6]) {
      const response = await send("FindCoordinator", { coordinatorKeys: [groupId, "x"] }, { version });
      expect(response.coordinators.map(({ key, errorCode }) => [key, errorCode])).toEqual([
        [groupId, 0],
        ["x", 0],
      ]);
    }
  });

  it("ListGroups lists the groups of this broker, by state and by type", async () => {
    await member();
    const names = async (request: Input<RequestOf<"ListGroups">>, options: Versions = {}) =>
      (await send("ListGroups", request, options)).groups.map((group) => group.groupId);
    for (let version = 0; version <= 5; version++) expect(await names({}, { version })).toContain(groupId);
    expect(await names({}, { at: other })).not.toContain(groupId);
    expect(await names({ statesFilter: ["stable"] })).toContain(groupId);
    expect(await names({ statesFilter: ["Stable", "Empty"] })).toContain(groupId);
    expect(await names({ statesFilter: ["Empty"] })).not.toContain(groupId);
    expect(await names({ statesFilter: ["nonsense"] })).toEqual([]);
    expect(await names({ typesFilter: ["Classic"] })).toContain(groupId);
    expect(await names({ typesFilter: ["consumer"] })).not.toContain(groupId);
  });

  it("a missing group is Dead without an error, in every version", async () => {
    for (let version = 0; version <= 5; version++) {
      const { groups } = await send("DescribeGroups", { groups: [groupId] }, { version });
      expect(groups[0]).toMatchObject({ groupId, errorCode: 0, groupState: "Dead", members: [] });
    }
    const { groups } = await send("DescribeGroups", { groups: [groupId] }, { at: other });
    expect(groups[0]!.errorCode).toBe(ErrorCode.NOT_COORDINATOR);
  });

  it("DeleteGroups has a result for each group", async () => {
    await member();
    const { results } = await send("DeleteGroups", { groupsNames: [groupId, ""] });
    const codes = results.map(({ errorCode }) => errorCode);
    expect(codes).toEqual([ErrorCode.NON_EMPTY_GROUP, ErrorCode.INVALID_GROUP_ID]);
  });
});

describe("invalid requests", () => {
  it("unknown members and old generations get an error code, and the group continues", async () => {
    const who = await member();
    expect(await commit(5, who)).toBe(0);
    const old = { ...who, generationId: who.generationId - 1 };
    const stranger = { ...who, memberId: "nobody" };
    const { ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID } = ErrorCode;
    const cases = [
      [old, ILLEGAL_GENERATION],
      [stranger, UNKNOWN_MEMBER_ID],
    ] as const;
    for (const [sender, code] of cases) {
      expect(await commit(9, sender)).toBe(code);
      expect((await send("Heartbeat", { groupId, ...sender })).errorCode).toBe(code);
      expect((await send("SyncGroup", { groupId, ...sender })).errorCode).toBe(code);
    }
    // Offsets are reset from outside while the group has members.
    expect(await commit(0)).toBe(UNKNOWN_MEMBER_ID);
    const topics = [{ name: "flights", partitions: [{ partitionIndex: 0 }] }];
    const deleted = await send("OffsetDelete", { groupId, topics });
    const [partition] = deleted.topics[0]!.partitions;
    expect(partition!.errorCode).toBe(ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC);
    expect(await committed()).toBe(5);
    expect((await send("Heartbeat", { groupId, ...who })).errorCode).toBe(0);
  });

  it("only a member that requests it gets a heartbeat interval", async () => {
    const memberId = (await send("JoinGroup", joinBody())).memberId;
    const { generationId } = await send("JoinGroup", joinBody({ memberId }));
    await send("SyncGroup", { groupId, memberId, generationId, assignments: [] });
    const who = { groupId, memberId, generationId };
    const heartbeat = await send("Heartbeat", { ...who, asksForInterval: true });
    expect(heartbeat).toMatchObject({ errorCode: 0, heartbeatIntervalMs: 50 });
    expect(await send("Heartbeat", who)).toMatchObject({ errorCode: 0, heartbeatIntervalMs: 0 });
  });

  it("unknown partitions and topics are refused, and the others are committed", async () => {
    const unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    expect(await commit(5, {}, 3)).toBe(unknown);
    expect(await commit(5, {}, -1)).toBe(unknown);
    expect(await commit(5, {}, 0, "nowhere")).toBe(unknown);
    const { groups } = await send("OffsetFetch", { groups: [{ groupId, topics: null }] });
    expect(groups[0]!.topics).toEqual([]);
    const partitions = [0, 99].map((partitionIndex) => ({ partitionIndex, committedOffset: 7 }));
    const topics = [{ name: "flights", partitions }];
    const response = await send("OffsetCommit", { groupId, generationIdOrMemberEpoch: -1, topics });
    expect(response.topics[0]!.partitions.map((one) => one.errorCode)).toEqual([0, unknown]);
    expect(await committed()).toBe(7);
    const forget = [{ name: "nowhere", partitions: [{ partitionIndex: 0 }] }];
    const forgotten = await send("OffsetDelete", { groupId, topics: forget });
    expect(forgotten.topics[0]!.partitions[0]!.errorCode).toBe(unknown);
  });

  it("a member can commit offsets of partitions that it does not own, as in Kafka", async () => {
    const who = await member();
    expect(await commit(5, who, 2)).toBe(0);
  });

  it("metadata that is too long is refused for its partition only", async () => {
    const one = (partitionIndex: number, bytes: number) => ({
      partitionIndex,
      committedOffset: 7,
      committedMetadata: "x".repeat(bytes),
    });
    const topics = [{ name: "flights", partitions: [one(0, 4_096), one(1, 4_097), one(2, 30_000)] }];
    const response = await send("OffsetCommit", { groupId, generationIdOrMemberEpoch: -1, topics });
    const tooLarge = ErrorCode.OFFSET_METADATA_TOO_LARGE;
    expect(response.topics[0]!.partitions.map((one) => one.errorCode)).toEqual([0, tooLarge, tooLarge]);
  });

  it("empty and very long group ids get INVALID_GROUP_ID in every request", async () => {
    const code = ErrorCode.INVALID_GROUP_ID;
    for (const bad of ["", "g".repeat(1_025), "ü".repeat(600)]) {
      groupId = bad;
      const memberId = "m";
      expect((await send("JoinGroup", joinBody())).errorCode).toBe(code);
      expect((await send("SyncGroup", { groupId, memberId })).errorCode).toBe(code);
      expect((await send("Heartbeat", { groupId, memberId })).errorCode).toBe(code);
      expect((await send("LeaveGroup", { groupId, members: [{ memberId }] })).errorCode).toBe(code);
      expect(await commit(5)).toBe(code);
      const fetched = await send("OffsetFetch", { groups: [{ groupId, topics: flights(0) }] });
      expect(fetched.groups[0]!.errorCode).toBe(code);
      expect((await send("OffsetDelete", { groupId, topics: [] })).errorCode).toBe(code);
      expect((await send("DescribeGroups", { groups: [bad] })).groups[0]!.errorCode).toBe(code);
      expect((await send("DeleteGroups", { groupsNames: [bad] })).results[0]!.errorCode).toBe(code);
      const found = await send("FindCoordinator", { coordinatorKeys: [bad] }, { version: 6 });
      expect(found.coordinators[0]!.errorCode).toBe(code);
    }
  });

  it("missing protocols, and coordinators of unknown types, are refused", async () => {
    const inconsistent = ErrorCode.INCONSISTENT_GROUP_PROTOCOL;
    expect((await send("JoinGroup", joinBody({ protocolType: "" }))).errorCode).toBe(inconsistent);
    expect((await send("JoinGroup", joinBody({ protocols: [] }))).errorCode).toBe(inconsistent);
    const found = await send("FindCoordinator", { coordinatorKeys: ["x"], keyType: 9 }, { version: 6 });
    expect(found.coordinators[0]!.errorCode).toBe(ErrorCode.INVALID_REQUEST);
  });
});
