// test: requests that take longer than a turn, through a listener. The clock of the listener jumps while a
// handler works, as a real one does.
import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { BrokerApi, GatedBroker } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { type ApiDefinition, type ApiName, apis, type ResponseOf } from "../../proto/kafka/apis.ts";
import { decodeResponse, encodeRequest } from "../../proto/kafka/frames.ts";
import { KafkaListeners } from "../../services/kafka/listeners.ts";
import { turnMs } from "../../services/kafka/turns.ts";
import { topicId } from "../support/replication/virtual-cluster.ts";
import { runUntil } from "../support/until.ts";
import {
  type BatchOptions,
  clientBatch,
  fetchRequest,
  fixture,
  requestOf,
  values,
} from "./broker-fixture.ts";
import { FrameClient } from "./fake-broker.ts";

async function slowFixture(change: (work: () => void, broker: BrokerApi) => Partial<BrokerApi> = () => ({})) {
  const made = await fixture();
  const { world } = made.cluster;
  const env = world.addNode("listener").start();
  let workedMs = 0;
  let turn = 0;
  /** The turn of each piece of work. */
  const turns: number[] = [];
  const work = (): void => {
    workedMs += turnMs;
    turns.push(turn);
    env.clock.endOfTurn(() => turn++);
  };
  const clock: Clock = {
    wallMs: () => env.clock.wallMs(),
    monotonicMs: () => env.clock.monotonicMs() + workedMs,
    after: (delayMs, run) => env.clock.after(delayMs, run),
    endOfTurn: (run) => env.clock.endOfTurn(run),
  };
  const replica = made.cluster.nodes[made.leaderId - 1]!.replicas!.partition(topicId, 0)!;
  const append = replica.append.bind(replica);
  replica.append = (options) => {
    work();
    return append(options);
  };
  await world.run(
    KafkaListeners.open({
      env: { ...env, clock },
      broker: { ...made.leader, ...change(work, made.leader) } as GatedBroker,
      listeners: [{ name: "PLAINTEXT", host: "0.0.0.0", port: 9092 }],
      requestBytesMax: 1_000_000,
      connectionsMax: 10,
      connectionsPerAddressMax: 10,
      connectionIdleMs: -1,
    }),
  );
  const { network } = world.addNode("client").start();
  const connect = async () =>
    new FrameClient(await world.run(network.connect({ host: "listener", port: 9092, timeoutMs: 1_000 })));
  const stored = async () => values(await made.run(made.leader.fetch(fetchRequest(), made.context())));
  const until = (isDone: () => boolean) => runUntil(world, isDone);
  return { world, connect, turns, stored, until };
}

function frame(name: ApiName, body: object, version: number = apis[name].offered!.max): Uint8Array {
  return encodeRequest({ api: apis[name] as ApiDefinition, version, correlationId: 1, clientId: "c", body });
}

function bodyOf<Name extends ApiName>(
  name: Name,
  bytes: Uint8Array,
  version: number = apis[name].offered!.max,
) {
  return decodeResponse(apis[name] as ApiDefinition, version, bytes).body as ResponseOf<Name>;
}

/** One batch for each digit of `digits`. */
function produce(digits: string, fields: object, options: (digit: number) => BatchOptions = () => ({})) {
  const partitionData = [...digits].map((one) => ({
    index: 0,
    records: clientBatch(one, options(Number(one))),
  }));
  return frame("Produce", { timeoutMs: 5_000, topicData: [{ name: "flights", partitionData }], ...fields });
}

describe("Produce", () => {
  const inTransaction = (baseSequence: number) => ({ producerId: 7, baseSequence, isTransactional: true });

  it.each([
    ["acks=1", { acks: 1 }, undefined],
    ["acks=all", { acks: -1 }, undefined],
    ["a transaction", { acks: -1, transactionalId: "t" }, inTransaction],
  ])("with %s appends slow batches in order, one per turn", async (_, fields, options) => {
    const { world, connect, turns, stored, until } = await slowFixture();
    const client = await connect();
    client.send(Buffer.concat(["012", "3", "45"].map((digits) => produce(digits, fields, options))));
    await until(() => client.frames.length === 3);
    const results = client.frames.map((one) => bodyOf("Produce", one).responses[0]!.partitionResponses);
    expect(results.map((all) => all.map(({ baseOffset }) => baseOffset))).toEqual([[0, 1, 2], [3], [4, 5]]);
    await world.runFor(100);
    expect(await stored()).toEqual([..."012345"]);
    expect(new Set(turns).size).toBe(6);
  });

  it("with acks=0 loses nothing when the client closes its connection at once", async () => {
    const { world, connect, stored } = await slowFixture();
    const client = await connect();
    client.send(Buffer.concat([produce("01", { acks: 0 }), produce("23", { acks: 0 })]));
    client.socket.end();
    await world.runFor(1_000);
    expect(await stored()).toEqual([..."0123"]);
  });
});

it("refuses more bytes of group metadata or assignments than a coordinator stores", async () => {
  const made = await fixture();
  const bytes = new Uint8Array(limits.groupRequestBytesMax + 1);
  const protocols = [{ name: "range", metadata: bytes }];
  const join = requestOf("JoinGroup", { groupId: "g", sessionTimeoutMs: 10_000, protocols });
  await expect(made.leader.joinGroup(join, made.context())).rejects.toThrow("bytes of metadata");
  const sync = requestOf("SyncGroup", { groupId: "g", assignments: [{ memberId: "m", assignment: bytes }] });
  await expect(made.leader.syncGroup(sync, made.context())).rejects.toThrow("bytes of assignments");
});

describe("a request with a long list", () => {
  const groups = Array.from({ length: 1_600 }, (_, index) => `g${index}`);

  it.each([0, 5])("gets one response in version %i, although each slice takes a turn", async (version) => {
    const { connect, turns, until } = await slowFixture((work, broker) => ({
      describeGroups(request, context) {
        work();
        return broker.describeGroups(request, context);
      },
    }));
    const client = await connect();
    client.send(frame("DescribeGroups", { groups }, version), frame("ApiVersions", {}, 0));
    await until(() => client.frames.length === 2);
    expect(bodyOf("DescribeGroups", client.frames[0]!, version).groups.map((one) => one.groupId)).toEqual(
      groups,
    );
    expect(new Set(turns).size).toBe(4);
  });

  it("fails as a whole if a slice does", async () => {
    const { connect, until } = await slowFixture((_, broker) => ({
      async describeGroups(request, context) {
        if (request.groups.includes("g1000")) throw new BrokerError("COORDINATOR_LOAD_IN_PROGRESS");
        return await broker.describeGroups(request, context);
      },
    }));
    const client = await connect();
    client.send(frame("DescribeGroups", { groups }));
    await until(() => client.frames.length === 1);
    const codes = bodyOf("DescribeGroups", client.frames[0]!).groups.map(({ errorCode }) => errorCode);
    expect(codes).toEqual(groups.map(() => ErrorCode.COORDINATOR_LOAD_IN_PROGRESS));
  });
});
