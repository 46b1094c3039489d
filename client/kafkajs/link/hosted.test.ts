// test: a producer without retries outlasts a throttled login and a connection that is dropped silently.
import { type AddressInfo, createServer, type Socket } from "node:net";
import { expect, it, onTestFinished, vi } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import { type ApiDefinition, apiByKey, apis } from "../../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../../proto/kafka/frame-splitter.ts";
import { decodeRequestHeader, encodeResponse } from "../../../proto/kafka/frames.ts";
import { Kafka } from "../kafka.ts";

/** A broker with one partition, which throttles the first logins and ignores the sockets not in `served`. */
async function start(throttledLogins: number) {
  const served = new Set<Socket>();
  let logins = 0;
  let offset = 0;
  const throttled = { errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED, errorMessage: "Too many connects" };
  const responses: Record<string, () => object> = {
    ApiVersions: () => ({ apiKeys: Object.values(apis).map(({ key }) => ({ apiKey: key, maxVersion: 9 })) }),
    SaslHandshake: () => ({}),
    SaslAuthenticate: () => (logins++ < throttledLogins ? throttled : {}),
    Metadata: () => ({
      brokers: [{ nodeId: 1, host: "127.0.0.1", port }],
      topics: [{ name: "t", partitions: [{ leaderId: 1 }] }],
    }),
    Produce: () => ({ responses: [{ name: "t", partitionResponses: [{ baseOffset: offset++ }] }] }),
  };
  const server = createServer((socket) => {
    const splitter = new FrameSplitter({ frameBytesMax: 10_000, lend: false });
    served.add(socket.on("error", () => {}));
    socket.on("data", (chunk: Buffer) => {
      for (const frame of served.has(socket) ? splitter.push(chunk) : []) {
        const { apiKey, apiVersion: version, correlationId } = decodeRequestHeader(frame);
        const api = apiByKey(apiKey) as ApiDefinition;
        socket.write(
          Buffer.from(encodeResponse({ api, version, correlationId, body: responses[api.name]!() as never })),
        );
      }
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const sasl = { mechanism: "plain", username: "shop", password: "right" } as const;
  const config = {
    brokers: [`127.0.0.1:${port}`],
    sasl,
    logLevel: 0,
    connectionTimeout: 10_000,
    retry: { retries: 0 },
  };
  const producer = new Kafka(config).producer();
  onTestFinished(() => producer.disconnect().finally(() => server.close()));
  await producer.connect();
  return { served, send: () => producer.send({ topic: "t", messages: [{ value: "x" }] }) };
}

it("connects although its first login is throttled", async () => {
  const { send } = await start(1);
  expect(await send()).toMatchObject([{ baseOffset: "0" }]);
});

it("sends after a freeze in which its connections were dropped", async () => {
  const { served, send } = await start(0);
  await send();
  served.clear();
  using _ = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 60_000);
  expect(await send()).toMatchObject([{ baseOffset: "1" }]);
});
