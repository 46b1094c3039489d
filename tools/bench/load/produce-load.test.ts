// test: a producing load whose leader does not know yet that it leads, or has lost the partition. Before the
// clock runs, refused requests go to the new leader, and each record is counted once. Afterwards a refusal is
// an error, unless the load retries: then it continues, also after connections end. The brokers are simple
// servers that give prepared responses.
import { createServer, type Server, type Socket } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../../proto/kafka/frame-splitter.ts";
import { decodeRequestBody, decodeRequestHeader, encodeResponse } from "../../../proto/kafka/frames.ts";
import type { LoadEvent, LoadLink, ProduceLoad } from "./load-spec.ts";
import { ProduceRun } from "./produce-load.ts";

const topic = "t";
const open: { server: Server; sockets: Set<Socket> }[] = [];

afterEach(() => {
  for (const { server, sockets } of open.splice(0)) {
    for (const socket of sockets) socket.destroy();
    server.close();
  }
});

/** Two brokers, with ids 1 and 2. */
class FakeBrokers {
  /** The leader of each partition. */
  leaders = [1, 1];
  /** Called for each Produce request; returns the error code of the response. */
  onProduce: (broker: number, partition: number) => number = () => 0;
  readonly written: string[] = [];
  readonly ports: number[] = [];
  readonly #sockets = new Map<number, Set<Socket>>();

  /** Ends all connections to this broker, which still accepts new ones. */
  cut(broker: number): void {
    for (const socket of this.#sockets.get(broker) ?? []) socket.destroy();
  }

  async start(): Promise<string> {
    for (const id of [1, 2]) this.ports.push(await this.#listen(id));
    return this.ports.map((port) => `127.0.0.1:${port}`).join(",");
  }

  #listen(id: number): Promise<number> {
    const sockets = new Set<Socket>();
    this.#sockets.set(id, sockets);
    const server = createServer((socket) => {
      sockets.add(socket);
      const splitter = new FrameSplitter({ frameBytesMax: 2 ** 20, lend: false });
      socket.on("data", (chunk) => {
        for (const frame of splitter.push(chunk)) this.#respond(id, socket, frame);
      });
      socket.on("error", () => undefined);
    });
    open.push({ server, sockets });
    return new Promise((resolve) => {
      server.listen(0, "127.0.0.1", () => resolve((server.address() as { port: number }).port));
    });
  }

  #respond(id: number, socket: Socket, frame: Uint8Array): void {
    const head = decodeRequestHeader(frame);
    const { correlationId, apiVersion: version } = head;
    if (head.apiKey === apis.ApiVersions.key) {
      const apiKeys = [{ apiKey: apis.Produce.key, minVersion: 3, maxVersion: 11 }];
      socket.write(encodeResponse({ api: apis.ApiVersions, version, correlationId, body: { apiKeys } }));
    } else if (head.apiKey === apis.Metadata.key) {
      const brokers = this.ports.map((port, at) => ({ nodeId: at + 1, host: "127.0.0.1", port }));
      const partitions = this.leaders.map((leaderId, partitionIndex) => ({ partitionIndex, leaderId }));
      const body = { brokers, topics: [{ name: topic, partitions }] };
      socket.write(encodeResponse({ api: apis.Metadata, version, correlationId, body }));
    } else {
      const body = decodeRequestBody(apis.Produce, head, frame);
      const { index } = body.topicData[0]!.partitionData[0]!;
      const errorCode = this.onProduce(id, index);
      if (errorCode === 0) this.written.push(`${id}/${index}`);
      if (body.acks === 0) return;
      const responses = [{ name: topic, partitionResponses: [{ index, errorCode, baseOffset: 0 }] }];
      socket.write(encodeResponse({ api: apis.Produce, version, correlationId, body: { responses } }));
    }
  }
}

function specOf(bootstrap: string, more: Partial<ProduceLoad>): ProduceLoad {
  return {
    kind: "produce",
    connection: { bootstrap },
    topic,
    warmupMs: 0,
    measureMs: 50,
    serverPids: [],
    acks: -1,
    recordsPerBatch: 3,
    valueBytes: 10,
    connections: 2,
    depth: 1,
    isDrained: true,
    ...more,
  };
}

const runProduceLoad = (spec: ProduceLoad, link: LoadLink) => new ProduceRun(spec, link).run();
const silent: LoadLink = { send: () => undefined, onCommand: () => undefined };

describe("a producing load", () => {
  it.each([
    ["fills a topic", { requestsMax: 12 }, 12],
    ["writes each partition once", { isEachOnce: true }, 2],
  ])("%s whose leader has moved", async (_, more, requests) => {
    const brokers = new FakeBrokers();
    const bootstrap = await brokers.start();
    let refused = 0;
    brokers.onProduce = (broker, partition) => {
      if (broker === 2 || partition === 0) return 0;
      // Partition 1 moved to the other broker after the load had looked up its leader.
      brokers.leaders = [1, 2];
      refused++;
      return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    };
    const result = await runProduceLoad(specOf(bootstrap, more), silent);
    expect(result.errors).toEqual({});
    expect(refused).toBeGreaterThan(0);
    expect(result.requests).toBe(requests);
    expect(result.recordsInAll).toBe(requests * 3);
    expect(brokers.written).toHaveLength(requests);
    expect(new Set(brokers.written)).toEqual(new Set(["1/0", "2/1"]));
  });

  it("starts its clock once each partition was written", async () => {
    const brokers = new FakeBrokers();
    const bootstrap = await brokers.start();
    let left = 5;
    brokers.onProduce = (_, partition) =>
      partition === 1 && left-- > 0 ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : 0;
    const events: LoadEvent["event"][] = [];
    let atBegin: string[] = [];
    const send = (one: LoadEvent): void => {
      events.push(one.event);
      if (one.event === "began") atBegin = [...brokers.written];
    };
    const result = await runProduceLoad(specOf(bootstrap, {}), { ...silent, send });
    expect(result.errors).toEqual({});
    expect(left).toBeLessThan(0);
    expect(new Set(atBegin)).toEqual(new Set(["1/0", "1/1"]));
    expect(events.filter((one) => one !== "sample")).toEqual(["began", "ended"]);
    // With `isDrained` every record that was written is acknowledged.
    expect(result.recordsInAll).toBe(brokers.written.length * 3);
    expect(result.records).toBeLessThanOrEqual(result.recordsInAll);
  });

  it("counts refusals while the clock runs as errors, and permanent ones always", async () => {
    const brokers = new FakeBrokers();
    const bootstrap = await brokers.start();
    let isRunning = false;
    brokers.onProduce = () => (isRunning ? ErrorCode.NOT_LEADER_OR_FOLLOWER : 0);
    const send = ({ event }: LoadEvent): void => void (isRunning ||= event === "began");
    const late = await runProduceLoad(specOf(bootstrap, { isDrained: false }), { ...silent, send });
    expect(late.errors.NOT_LEADER_OR_FOLLOWER).toBeGreaterThan(0);
    brokers.onProduce = () => ErrorCode.MESSAGE_TOO_LARGE;
    const never = await runProduceLoad(specOf(bootstrap, {}), silent);
    expect(never.errors.MESSAGE_TOO_LARGE).toBeGreaterThan(0);
  });

  it("that retries continues when leaders move and connections end, and counts the reasons", async () => {
    const brokers = new FakeBrokers();
    const bootstrap = await brokers.start();
    let isMoved = false;
    let isCut = false;
    brokers.onProduce = (broker, partition) => {
      if (!isMoved || broker === brokers.leaders[partition]) return 0;
      return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    };
    const send = ({ event }: LoadEvent): void => {
      if (event !== "began") return;
      brokers.leaders = [2, 2];
      isMoved = true;
    };
    const written = (wanted: string): number => brokers.written.filter((one) => one === wanted).length;
    const refuse = brokers.onProduce;
    brokers.onProduce = (broker, partition) => {
      const code = refuse(broker, partition);
      if (!isCut && written("2/0") > 2 && written("2/1") > 2) {
        isCut = true;
        brokers.cut(2);
      }
      return code;
    };
    const spec = specOf(bootstrap, { isRetrying: true, connectionsPerLeader: 2, measureMs: 500 });
    const result = await runProduceLoad(spec, { ...silent, send });
    expect(result.errors).toEqual({});
    expect(isCut).toBe(true);
    const moved = expect.any(Number);
    expect(result.retries).toEqual({ NOT_LEADER_OR_FOLLOWER: moved, "connection ended": 2 });
    expect(written("2/0")).toBeGreaterThan(5);
    // Records that were written but not acknowledged when the connections ended are in the topic twice.
    const extra = brokers.written.length - result.recordsInAll / 3;
    expect(extra).toBeGreaterThanOrEqual(0);
    expect(extra).toBeLessThanOrEqual(2);
    expect(result.longestSilenceMs).toBeGreaterThan(0);
    expect(result.partitionSilenceMs).toBeGreaterThanOrEqual(result.longestSilenceMs);
  });

  it("with acks=0 ends each connection with an acknowledged request, for exact counts", async () => {
    const brokers = new FakeBrokers();
    const bootstrap = await brokers.start();
    const result = await runProduceLoad(specOf(bootstrap, { acks: 0, requestsPerSecond: 500 }), silent);
    expect(result.errors).toEqual({});
    expect(result.waits.count).toBe(0);
    expect(result.requests).toBeGreaterThan(5);
    expect(brokers.written.length * 3).toBe(result.recordsInAll);
  });
});
