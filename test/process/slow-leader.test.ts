// test: `ottla consume` reads from a leader that is slow, after it has warned that the leader is silent.
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline, Transform } from "node:stream";
import { expect, it } from "vitest";
import { Producer } from "../../client/index.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { ottla } from "./command.ts";
import { createTopic, runCluster } from "./running-cluster.ts";

/** Longer than the command waits before it warns. */
const delayMs = 3_000;

/** Over loopback, a small request arrives as one chunk. Its API key follows its length. */
const slowLookups = (): Transform =>
  new Transform({
    transform(chunk: Buffer, _, done) {
      const isLookup = chunk.length >= 6 && chunk.readInt16BE(4) === apis.ListOffsets.key;
      setTimeout(() => done(null, chunk), isLookup ? delayMs : 0);
    },
  });

it("consume reads a partition whose leader always answers late", { timeout: 180_000 }, async () => {
  let brokerPort = 0;
  await using proxy = createServer((client) => {
    pipeline(client, slowLookups(), connect(brokerPort, "127.0.0.1"), client, () => {});
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const bootstrap = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  await using running = await runCluster({
    brokers: 1,
    settingsOf: ({ kafka }) => {
      brokerPort = Number(kafka.split(":")[1]);
      return { "advertised.listeners": `PLAINTEXT://${bootstrap}` };
    },
  });
  await createTopic(running.admin, "clicks", 1, 1);
  await using producer = new Producer({ bootstrap });
  await producer.send({ topic: "clicks", value: "home" });
  const line = `consume clicks --from-beginning --to-end --raw --bootstrap ${bootstrap}`;
  const { code, out, err } = await ottla(line.split(" "), 120_000);
  expect({ code, out }, err).toEqual({ code: 0, out: "home\n" });
  expect(err).toContain("no leader responds for clicks-0");
});
