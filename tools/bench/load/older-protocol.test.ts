// test: a client with this environment does not see the newer protocol of transactions, and everything else
// as the broker sends it.
import { createServer, type Server } from "node:net";
import { afterEach, expect, it } from "vitest";
import { Connection } from "../../../client/connection/connection.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../../proto/kafka/frame-splitter.ts";
import { decodeRequestHeader, encodeResponse } from "../../../proto/kafka/frames.ts";
import { olderProtocolEnv } from "./older-protocol.ts";

let server: Server | null = null;

afterEach(() => void server?.close());

const level = (name: string, maxVersionLevel: number) => ({ name, maxVersionLevel, minVersionLevel: 1 });

/** Sends its versions in two pieces. */
function listen(): Promise<number> {
  const started = createServer((socket) => {
    const splitter = new FrameSplitter({ frameBytesMax: 2 ** 20, lend: false });
    socket.on("error", () => undefined);
    socket.on("data", (chunk) => {
      for (const frame of splitter.push(chunk)) {
        const { apiKey, apiVersion: version, correlationId } = decodeRequestHeader(frame);
        if (apiKey === apis.Metadata.key) {
          const body = { clusterId: "c", topics: [] };
          socket.write(encodeResponse({ api: apis.Metadata, version, correlationId, body }));
          continue;
        }
        const apiKeys = [{ apiKey: apis.Metadata.key, minVersion: 0, maxVersion: 12 }];
        const finalizedFeatures = [level("metadata.version", 3), level("transaction.version", 2)];
        const body = { apiKeys, finalizedFeatures };
        const response = encodeResponse({ api: apis.ApiVersions, version, correlationId, body });
        socket.write(response.subarray(0, 7));
        setImmediate(() => socket.write(response.subarray(7)));
      }
    });
  });
  server = started;
  return new Promise((resolve) => {
    started.listen(0, "127.0.0.1", () => resolve((started.address() as { port: number }).port));
  });
}

it("hides transaction.version, and changes nothing else", async () => {
  const settings = { clientId: "test", connectTimeoutMs: 5_000, requestTimeoutMs: 5_000 };
  const address = { host: "127.0.0.1", port: await listen() };
  const connection = await Connection.open(olderProtocolEnv(), address, settings);
  expect([...connection.features]).toEqual([["metadata.version", 3]]);
  expect(connection.offers(apis.Metadata, 12)).toBe(true);
  const { clusterId } = await connection.request(apis.Metadata, { topics: [] });
  expect(clusterId).toBe("c");
  connection.close();
});
