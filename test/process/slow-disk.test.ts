// test: a disk whose fsync hangs for a while, under load from many clients. The broker acknowledges
// nothing, does not keep the records in memory, logs the reason, and serves other requests. Afterwards it
// acknowledges everything.

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { realCodecs } from "../../base/real/codecs.ts";
import { Consumer } from "../../client/index.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../proto/kafka/frame-splitter.ts";
import { decodeResponse, encodeRequest } from "../../proto/kafka/frames.ts";
import { until } from "../support/until.ts";
import { createTopic, runCluster, temporaryFolder } from "./running-cluster.ts";
import { brokerMemory } from "./soak/memory.ts";

const topic = "orders";
const version = 9;
const connections = 16;
/** All together less than the broker takes while the disk does not answer. */
const requestsEach = 40;
const recordBytes = 64 * 1024;
const mebibyte = 1024 * 1024;

const preload = ["./slow-disk-layer.ts", "./heap-signal.ts"]
  .map((name) => `--import=${fileURLToPath(new URL(name, import.meta.url))}`)
  .join(" ");

/** A connection that sends all its requests at once, and collects the responses. */
class Writer {
  /** The error code of each response. */
  readonly errorCodes: number[] = [];
  readonly #socket: Socket;

  constructor(address: string, frames: readonly Uint8Array[]) {
    const [host, port] = address.split(":");
    const splitter = new FrameSplitter({ frameBytesMax: mebibyte, lend: false });
    this.#socket = connect({ host: host!, port: Number(port) });
    this.#socket.on("data", (chunk: Buffer) => {
      for (const frame of splitter.push(chunk)) {
        const { body } = decodeResponse(apis.Produce, version, frame);
        this.errorCodes.push(body.responses[0]!.partitionResponses[0]!.errorCode);
      }
    });
    this.#socket.on("error", () => {});
    for (const frame of frames) this.#socket.write(frame);
  }

  close(): void {
    this.#socket.destroy();
  }
}

function requests(): Uint8Array[] {
  const value = Buffer.alloc(recordBytes, "v");
  const record = { key: null, value, timestamp: 1_700_000_000_000, headers: [] };
  const records = buildBatch({ codecs: realCodecs, records: [record] });
  return Array.from({ length: requestsEach }, (_, correlationId) => {
    const data = { name: topic, partitionData: [{ index: 0, records }] };
    const body = { transactionalId: null, acks: -1, timeoutMs: 120_000, topicData: [data] };
    return encodeRequest({ api: apis.Produce, version, correlationId, clientId: "writer", body });
  });
}

describe("a disk that hangs", () => {
  it("delays acknowledgements, and nothing else", { timeout: 180_000 }, async () => {
    using scratch = temporaryFolder("ottla-slow-");
    const folder = scratch.path;
    const stuck = join(folder, "stuck");
    const environment = {
      NODE_OPTIONS: preload,
      OTTLA_TEST_STUCK_DISK: stuck,
      OTTLA_TEST_HEAP_FOLDER: folder,
    };
    const total = connections * requestsEach;
    await using running = await runCluster({ brokers: 1, environment });
    const { cluster, admin } = running;
    const [broker] = cluster.brokers;
    const { pid } = cluster.running.get(1)!;
    await createTopic(admin, topic, 1, 1);
    const before = (await brokerMemory(folder, pid!))!;
    writeFileSync(stuck, "");
    const frames = requests();
    const writers = Array.from({ length: connections }, () => new Writer(cluster.bootstrap, frames));
    try {
      // The records are appended, but not committed.
      const metrics = async (): Promise<string> => (await fetch(`http://${broker!.http}/metrics`)).text();
      const appended = new RegExp(`messagesin_total\\{topic="${topic}"\\} ${total}\\b`);
      await until("all records are appended", async () => appended.test(await metrics()));
      await until("the broker logs that its disk is slow", () =>
        readFileSync(cluster.folder.logPath(1), "utf8").includes("the disk is slow"),
      );
      // 40 MiB were sent. Once the writes have reached the page cache, which takes a while on a busy machine,
      // only the waiting responses should be in memory.
      const grownMiB = async (): Promise<number> =>
        (((await brokerMemory(folder, pid!)) ?? Infinity) - before) / mebibyte;
      await expect.poll(grownMiB, { timeout: 10_000 }).toBeLessThan(12);
      expect(writers.flatMap(({ errorCodes }) => errorCodes)).toEqual([]);
      const [described] = await admin.describeTopics([topic]);
      expect(described!.partitions[0]!.leader).toBe(1);
    } finally {
      rmSync(stuck);
    }
    await until("all is acknowledged", () =>
      writers.every(({ errorCodes }) => errorCodes.length === requestsEach),
    );
    expect(new Set(writers.flatMap(({ errorCodes }) => errorCodes))).toEqual(new Set([0]));
    for (const writer of writers) writer.close();
    await using consumer = new Consumer({ bootstrap: cluster.bootstrap });
    await consumer.assign([{ topic, from: "earliest" }]);
    let read = 0;
    for await (const _ of consumer.readToEnd()) read += 1;
    expect(read).toBe(total);
  });
});
