// adapter: a connection to a broker that sends requests and resolves with their responses, in order. It never
// retries or waits, so that client back-off does not distort a measurement. Also finds the leaders of a
// topic and the coordinators of groups.
import type { Socket } from "node:net";
import { ErrorCode, errorName } from "../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../proto/kafka/frame-splitter.ts";
import { decodeResponse, encodeRequest } from "../../proto/kafka/frames.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import { until } from "../interruption.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";
import { bootstrapAddresses, openSocket } from "./open-socket.ts";

const frameBytesMax = 100 * 2 ** 20;

interface PendingRequest {
  resolve: (frame: Uint8Array) => void;
  reject: (error: Error) => void;
}

export class BrokerWire {
  readonly address: string;
  readonly #socket: Socket;
  readonly #splitter = new FrameSplitter({ frameBytesMax, lend: false });
  readonly #waiting: PendingRequest[] = [];
  #over: Error | null = null;

  private constructor(address: string, socket: Socket) {
    this.address = address;
    this.#socket = socket;
    socket.on("data", (chunk) => {
      for (const frame of this.#splitter.push(chunk)) this.#waiting.shift()?.resolve(frame);
    });
    socket.on("error", (error) => this.#end(error.message));
    socket.on("close", () => this.#end("the connection was closed"));
  }

  /** `withinMs` overrides the connection's own connect timeout. */
  static async open(connection: BenchConnection, address: string, withinMs?: number): Promise<BrokerWire> {
    const timeout = withinMs === undefined ? {} : { connectTimeoutMs: withinMs };
    return new BrokerWire(address, await openSocket({ ...connection, ...timeout }, address));
  }

  get isOver(): boolean {
    return this.#over !== null;
  }

  async ask<Req, Res>(api: ApiDefinition<Req, Res>, version: number, body: Input<Req>): Promise<Res> {
    const frame = encodeRequest({ api, version, correlationId: 1, clientId: "ottla-bench", body });
    return decodeResponse(api, version, await this.exchange(frame)).body;
  }

  /** Sends a prepared request. The response has no length field. Rejects when the connection ends. */
  exchange(frame: Uint8Array): Promise<Uint8Array> {
    if (this.#over !== null) return Promise.reject(this.#over);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      this.#socket.write(frame);
    });
  }

  close(): void {
    this.#socket.destroy();
    this.#end("closed here");
  }

  #end(reason: string): void {
    this.#over ??= new Error(`${this.address}: ${reason}`);
    for (const { reject } of this.#waiting.splice(0)) reject(this.#over);
  }
}

const answerMs = 10_000;

export async function ask<Req, Res>(
  connection: BenchConnection,
  address: string,
  api: ApiDefinition<Req, Res>,
  version: number,
  body: Input<Req>,
): Promise<Res> {
  const wire = await BrokerWire.open(connection, address);
  const timer = setTimeout(() => wire.close(), answerMs);
  try {
    return await wire.ask(api, version, body);
  } finally {
    clearTimeout(timer);
    wire.close();
  }
}

/** The highest version of an API that both sides support; throws if there is none in `range`. */
export async function agreeOnVersion(
  connection: BenchConnection,
  api: ApiDefinition,
  range: { min: number; max: number },
): Promise<number> {
  const address = bootstrapAddresses(connection)[0]!;
  const { apiKeys } = await ask(connection, address, apis.ApiVersions, 0, {});
  const known = apiKeys.find(({ apiKey }) => apiKey === api.key);
  const version = Math.min(range.max, known?.maxVersion ?? -1);
  if (known !== undefined && version >= Math.max(range.min, known.minVersion)) return version;
  throw new Error(
    `${address} supports ${api.name} versions ${known?.minVersion}-${known?.maxVersion}; ` +
      `the load generator needs ${range.min}-${range.max}`,
  );
}

/** The address of the leader of each partition, by partition number. Throws if a partition has none. */
export async function leadersOf(connection: BenchConnection, topic: string): Promise<string[]> {
  const address = bootstrapAddresses(connection)[0]!;
  const { brokers, topics } = await ask(connection, address, apis.Metadata, 7, { topics: [{ name: topic }] });
  const addressOf = new Map(brokers.map(({ nodeId, host, port }) => [nodeId, `${host}:${port}`]));
  const found = topics[0];
  if (found === undefined || found.errorCode !== 0) {
    throw new Error(`topic "${topic}" is not available: ${errorName(found?.errorCode ?? -1)}`);
  }
  const leaders: string[] = [];
  for (const { partitionIndex, leaderId } of found.partitions) {
    const leader = addressOf.get(leaderId);
    if (leader === undefined) throw new Error(`partition ${partitionIndex} of "${topic}" has no leader`);
    leaders[partitionIndex] = leader;
  }
  return leaders;
}

const readyMs = 60_000;
const keysMax = 1_000;

/** The address of the coordinator of each group, in the order of `groups`. */
export async function coordinatorsOf(
  connection: BenchConnection,
  groups: readonly string[],
): Promise<string[]> {
  const found = new Map<string, string>();
  const address = bootstrapAddresses(connection)[0]!;
  await until(`${groups.length} groups have a coordinator`, readyMs, async () => {
    const coordinatorKeys = groups.filter((group) => !found.has(group)).slice(0, keysMax);
    const { coordinators } = await ask(connection, address, apis.FindCoordinator, 4, {
      keyType: 0,
      coordinatorKeys,
    });
    for (const { key, host, port, errorCode } of coordinators) {
      if (errorCode === ErrorCode.NONE) found.set(key, `${host}:${port}`);
    }
    return found.size === groups.length;
  });
  return groups.map((group) => found.get(group)!);
}
