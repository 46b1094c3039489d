// test: a network on which brokers seem to be deposed leaders of Apache Kafka: they report old ends without
// an error, and neither return new records nor acknowledge writes.
import { limits } from "../../../base/limits.ts";
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { Socket } from "../../../base/ports/network.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { listOffsetsAt } from "../../../client/cluster/list-offsets.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../../proto/kafka/frame-splitter.ts";
import { decodeRequestBody, decodeRequestHeader, encodeRequest } from "../../../proto/kafka/frames.ts";

type HeldApi = "Fetch" | "Produce";

export class DeposedLeaders {
  /** For the clients under test. */
  readonly env: ClientEnv;
  /** While true, every log seems to end where it starts. */
  reportsOldEnds = false;
  oldEndsReported = 0;
  #heldApis: readonly HeldApi[] = [];
  readonly #held = new Map<Socket, { api: HeldApi; chunks: Uint8Array[] }>();

  constructor() {
    const real = realClientEnv({ logLevel: "error" });
    const connect: ClientEnv["network"]["connect"] = async (options) =>
      this.#intercept(await real.network.connect(options));
    this.env = { ...real, network: { ...real.network, connect } };
  }

  /** These requests wait until `release`, and so does everything after them on their connection. */
  hold(...names: HeldApi[]): void {
    this.#heldApis = names;
  }

  isHolding(name: HeldApi): boolean {
    return [...this.#held.values()].some(({ api }) => api === name);
  }

  /** The clients have found the current leaders. */
  release(): void {
    this.reportsOldEnds = false;
    this.#heldApis = [];
    for (const [socket, { chunks }] of this.#held) socket.write(chunks);
    this.#held.clear();
  }

  #intercept(socket: Socket): Socket {
    const splitter = new FrameSplitter({ frameBytesMax: limits.frameBytesMax, lend: false });
    return {
      remote: socket.remote,
      start: (events) => socket.start(events),
      write: (chunks, sent) => {
        for (const chunk of chunks) for (const frame of splitter.push(chunk)) this.#send(socket, frame);
        if (sent !== undefined) queueMicrotask(sent);
        return true;
      },
      pendingBytes: () => socket.pendingBytes(),
      pause: () => socket.pause(),
      resume: () => socket.resume(),
      end: () => socket.end(),
      destroy: () => socket.destroy(),
    };
  }

  #send(socket: Socket, frame: Uint8Array): void {
    const { apiKey } = decodeRequestHeader(frame);
    const bytes =
      apiKey === apis.ListOffsets.key && this.reportsOldEnds ? this.#withOldEnds(frame) : sized(frame);
    const api = this.#heldApis.find((name) => apis[name].key === apiKey);
    if (api !== undefined && !this.#held.has(socket)) this.#held.set(socket, { api, chunks: [] });
    const held = this.#held.get(socket);
    if (held === undefined) socket.write([bytes]);
    else held.chunks.push(bytes);
  }

  #withOldEnds(frame: Uint8Array): Uint8Array {
    const head = decodeRequestHeader(frame);
    const body = decodeRequestBody(apis.ListOffsets, head, frame);
    const ends = body.topics
      .flatMap(({ partitions }) => partitions)
      .filter(({ timestamp }) => timestamp === listOffsetsAt.latest);
    for (const end of ends) end.timestamp = listOffsetsAt.earliest;
    if (ends.length > 0) this.oldEndsReported++;
    return encodeRequest({ ...head, api: apis.ListOffsets, version: head.apiVersion, body });
  }
}

function sized(frame: Uint8Array): Uint8Array {
  const bytes = Buffer.alloc(4 + frame.length);
  bytes.writeInt32BE(frame.length);
  bytes.set(frame, 4);
  return bytes;
}
