// test: how a controller that is not a voter becomes one, with a fake leader and virtual time.
import { describe, expect, it } from "vitest";
import { virtualEnv } from "../../base/virtual/world.ts";
import type { RaftStatus } from "../../cluster/raft/driver/raft-status.ts";
import { BrokerError, ErrorCode, type ErrorName } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { decodeMessage, encodeMessage } from "../../proto/kafka/codec.ts";
import { AutoJoin } from "./auto-join.ts";

const directories = ["b3sGHfLvQEaWm5NKXaYw2A", "c3sGHfLvQEaWm5NKXaYw2A", "d3sGHfLvQEaWm5NKXaYw2A"] as const;
const [old, own, others] = directories;

/** Node 3, with directory `own`. */
function fixture() {
  const { world, env } = virtualEnv({ seed: 1 });
  const quorum = {
    voters: new Map<number, string>([
      [1, others],
      [2, others],
    ]),
    observers: new Map<number, string>([[3, own]]),
  };
  const state = { recorded: true, leaderId: 1, registered: true, lastVoterOffset: 4 };
  const failures: ErrorName[] = [];
  const asked: string[] = [];
  const member = ([replicaId, replicaDirectoryId]: [number, string]) => ({
    replicaId,
    replicaDirectoryId,
    logEndOffset: 1,
    lastFetchTimestamp: -1,
    lastCaughtUpTimestamp: -1,
  });
  const responses: Record<number, (body: Uint8Array) => Uint8Array> = {
    [apis.DescribeQuorum.key]: () =>
      encodeMessage(apis.DescribeQuorum.response, 2, {
        errorCode: ErrorCode.NONE,
        topics: [
          {
            topicName: "__cluster_metadata",
            partitions: [
              {
                partitionIndex: 0,
                errorCode: 0,
                errorMessage: null,
                leaderId: 1,
                leaderEpoch: 1,
                highWatermark: 1,
                currentVoters: [...quorum.voters].map(member),
                observers: [...quorum.observers].map(member),
              },
            ],
          },
        ],
        nodes: [],
      }),
    [apis.RemoveRaftVoter.key]: (body) => {
      const { voterId, voterDirectoryId } = decodeMessage(apis.RemoveRaftVoter.request, 0, body);
      asked.push(`remove ${voterId} ${voterDirectoryId}`);
      quorum.voters.delete(voterId);
      const reply = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null };
      return encodeMessage(apis.RemoveRaftVoter.response, 0, reply);
    },
    [apis.AddRaftVoter.key]: (body) => {
      const { voterId, voterDirectoryId, listeners } = decodeMessage(apis.AddRaftVoter.request, 0, body);
      const addresses = listeners.map(({ name, host, port }) => `${name}://${host}:${port}`).join();
      asked.push(`add ${voterId} ${voterDirectoryId} ${addresses}`);
      quorum.voters.set(voterId, voterDirectoryId);
      quorum.observers.delete(voterId);
      const reply = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null };
      return encodeMessage(apis.AddRaftVoter.response, 0, reply);
    },
  };
  const join = new AutoJoin({
    nodeId: 3,
    directoryId: own,
    address: { host: "n3", port: 9093 },
    intervalMs: 100,
    clock: env.clock,
    log: env.log,
    status: () =>
      ({
        isVoter: quorum.voters.get(3) === own,
        votersAreRecorded: state.recorded,
        lastVoterOffset: state.lastVoterOffset,
        logEnd: 10,
        leaderId: state.leaderId,
      }) as RaftStatus,
    isRegistered: () => state.registered,
    forward: async ({ apiKey, body }) => {
      const failure = apiKey === apis.DescribeQuorum.key ? undefined : failures.shift();
      if (failure !== undefined) throw new BrokerError(failure);
      return responses[apiKey]!(body);
    },
  });
  return { world, join, quorum, state, failures, asked };
}

const added = `add 3 ${own} CONTROLLER://n3:9093`;

describe("a controller that is not a voter", () => {
  it("becomes one with one request", async () => {
    const { world, join, asked } = fixture();
    join.start();
    await world.runFor(2_000);
    expect(asked).toEqual([added]);
  });

  it("first removes the voter that it was with its previous disk", async () => {
    const { world, join, quorum, asked } = fixture();
    quorum.voters.set(3, old);
    join.start();
    await world.runFor(2_000);
    expect(asked).toEqual([`remove 3 ${old}`, added]);
  });

  it("retries when the leader refuses or none is known", async () => {
    const { world, join, quorum, state, failures, asked } = fixture();
    quorum.voters.set(3, old);
    state.leaderId = -1;
    failures.push("REQUEST_TIMED_OUT");
    join.start();
    await world.runFor(1_000);
    expect(failures).toHaveLength(1);
    state.leaderId = 1;
    await world.runFor(1_000);
    expect(asked).toEqual([`remove 3 ${old}`, added]);
  });

  it("waits while another node uses its id, and until its broker is registered", async () => {
    const { world, join, quorum, state, asked } = fixture();
    quorum.voters.set(3, old);
    quorum.observers.clear();
    join.start();
    await world.runFor(1_000);
    quorum.observers.set(3, old);
    await world.runFor(1_000);
    quorum.observers.set(3, own);
    state.registered = false;
    await world.runFor(1_000);
    expect(asked).toEqual([]);
    state.registered = true;
    await world.runFor(1_000);
    expect(asked).toHaveLength(2);
  });

  it("does not join after it was removed, nor before a set of voters is committed", async () => {
    const { world, join, quorum, state, asked } = fixture();
    state.recorded = false;
    join.start();
    await world.runFor(1_000);
    expect(asked).toEqual([]);
    quorum.voters.set(3, own);
    state.recorded = true;
    await world.runFor(1_000);
    quorum.voters.delete(3);
    quorum.observers.set(3, own);
    await world.runFor(1_000);
    expect(asked).toEqual([]);
  });

  it("does not join after it was added and removed between two checks", async () => {
    const { world, join, state, asked } = fixture();
    join.start();
    state.lastVoterOffset = 10;
    await world.runFor(1_000);
    expect(asked).toEqual([]);
  });

  it("does not join after it was removed and the log was truncated before the next check", async () => {
    const { world, join, quorum, asked } = fixture();
    join.start();
    await world.runFor(110);
    expect(asked).toEqual([added]);
    quorum.voters.delete(3);
    quorum.observers.set(3, own);
    await world.runFor(1_000);
    expect(asked).toEqual([added]);
  });

  it("joins when only records from before its start have it as a voter", async () => {
    const { world, join, state, asked } = fixture();
    state.lastVoterOffset = 9;
    join.start();
    await world.runFor(1_000);
    expect(asked).toEqual([added]);
  });

  it("sends no request after it was stopped", async () => {
    const { world, join, asked } = fixture();
    join.start();
    join.stop();
    await world.runFor(1_000);
    expect(asked).toEqual([]);
  });
});
