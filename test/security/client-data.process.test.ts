// test: no record is lost or repeated when a quota throttles a client, or its rights go and come back.

import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { pipeline, skip, string, topic } from "../../client/index.ts";
import { allow, parseResource } from "../../proto/security/acl-text.ts";
import { Streams } from "../../streams/index.ts";
import { Cluster } from "../../testing/index.ts";
import { suiteFolder } from "../support/folders.ts";
import { untilEqual } from "../support/until.ts";

const stateFolder = suiteFolder();
const pollOptions = { timeout: 40_000 };
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({
    brokers: 1,
    secure: true,
    settings: { "connections.max.reauth.ms": 2_000 },
  });
}, 60_000);

afterAll(() => cluster.stop());

it("a throttled producer with acks 0 hands over all its records before it closes", async () => {
  await using cluster = await Cluster.start({ brokers: 1, secure: true });
  await cluster.createTopic("firehose", { partitions: 1 });
  const user = await cluster.addUser("hose", { roles: ["producer:firehose"] });
  const admin = cluster.admin();
  await admin.alterQuotas([{ entity: { user: "hose" }, set: { producer_byte_rate: 1_000_000 } }]);
  const producer = cluster.producer({ ...user, acks: 0, idempotent: false, compression: "none" });
  const value = Buffer.alloc(100_000);
  await Promise.all(Array.from({ length: 170 }, () => producer.send({ topic: "firehose", value })));
  await producer.close();
  const end = async () => (await admin.listOffsets({ topic: "firehose", at: "latest" }))[0]!.offset;
  await untilEqual(end, 170);
}, 60_000);

it("a pipeline keeps its TLS and login if its clients' options leave them undefined", async () => {
  await cluster.createTopic("kept");
  await cluster.producer().send({ topic: "kept", value: "one" });
  const stopping = new AbortController();
  const unset = { ssl: undefined, sasl: undefined } as object;
  const each = vi.fn(() => stopping.abort());
  const options = { groupId: "kept", from: ["kept"], consumer: unset, producer: unset };
  await pipeline({ ...cluster.connection, ...options, each, signal: stopping.signal });
  expect(each).toHaveBeenCalledOnce();
});

it("Streams does not skip records for a dynamic topic that it may not see", async () => {
  const input = topic("routed", { value: string() });
  for (const name of ["routed", "hidden"]) await cluster.createTopic(name);
  await cluster.producer().send({ topic: input, value: "one" });
  const user = await cluster.addUser("router");
  const rights = ["topic:routed", "topic:router-*", "group:router", "transactional-id:router-*"];
  await cluster
    .admin()
    .createAcls(rights.flatMap((one) => allow("User:router", ["ALL"], parseResource(one))));
  const streams = new Streams("router");
  streams.stream(input).to(() => topic("hidden", { value: string() }));
  const running = streams.run({ ...user, stateFolder, onError: skip(), signal: AbortSignal.timeout(15_000) });
  await expect(running).rejects.toThrow('User:router is not allowed to DESCRIBE topic "hidden"');
  expect((await cluster.admin().listGroupOffsets("router")).filter(({ offset }) => offset > 0)).toEqual([]);
}, 60_000);

it("a producer whose right comes and goes writes just what it confirms, in order", async () => {
  const flapping = topic("flapping", { value: string() });
  await cluster.createTopic(flapping, { partitions: 1 });
  const producer = cluster.producer(await cluster.addUser("flap", { roles: ["producer:flapping"] }));
  const admin = cluster.admin();
  const [right] = allow("User:flap", ["WRITE"], parseResource("topic:flapping"));
  const denial = { ...right!, permission: "DENY" } as const;
  const results: Promise<string | null>[] = [];
  const send = async (): Promise<string | null> => {
    for (let count = 0; count < 5; count++) {
      const value = String(results.length).padEnd(70_000);
      const sent = producer.send({ topic: flapping, value });
      results.push(sent.then(() => value.trim()).catch(() => null));
    }
    return await results.at(-1)!;
  };
  for (let round = 0; round < 10; round++) {
    await Promise.all([admin.createAcls([denial]), vi.waitUntil(async () => !(await send()), pollOptions)]);
    await Promise.all([admin.deleteAcls([denial]), vi.waitUntil(send, pollOptions)]);
  }
  const confirmed = (await Promise.all(results)).filter((value) => value !== null);
  const reader = cluster.consumer({ topics: [flapping] });
  await reader.assign([{ topic: flapping, to: "end" }]);
  expect(await Array.fromAsync(reader, ({ value }) => value.trim())).toEqual(confirmed);
}, 60_000);

describe.each(["pipeline", "exactlyOnce", "atLeastOnce"] as const)("%s", (kind) => {
  const rights = ["in", "out", "group", "id", "user"].filter((one) => one !== "id" || kind !== "atLeastOnce");
  it.concurrent.each(rights)(
    "loses nothing when it is restarted after losing its right: %s",
    async (right) => {
      const name = `${kind}-${right}`;
      const input = topic(`in.${name}`, { value: string() });
      const output = topic(`out.${name}`, { value: string() });
      for (const one of [input, output]) await cluster.createTopic(one, { partitions: 1 });
      const admin = cluster.admin();
      const user = await cluster.addUser(name);
      const all = ["topic:*", "group:*", "transactional-id:*"];
      await admin.createAcls(all.flatMap((one) => allow(`User:${name}`, ["ALL"], parseResource(one))));
      const denied = { in: `topic:${input.name}`, out: `topic:${output.name}`, group: all[1], id: all[2] }[
        right
      ];
      const denials = (denied ? [denied] : all)
        .flatMap((one) => allow(`User:${name}`, ["ALL"], parseResource(one)))
        .map((acl) => ({ ...acl, permission: "DENY" as const }));
      const stopping = new AbortController();
      const common = { ...user, signal: stopping.signal, onError: skip() };
      const run = (): Promise<void> => {
        if (kind === "pipeline") {
          return pipeline({
            ...common,
            groupId: name,
            transactionalId: name,
            from: [input],
            each: ({ value }, to) => to.send({ topic: output, value }),
          });
        }
        const streams = new Streams(name);
        streams.stream(input).to(output);
        return streams.run({ ...common, stateFolder, guarantee: kind, sessionTimeoutMs: 6_000 });
      };
      const producer = cluster.producer();
      const sent: string[] = [];
      const seen: string[] = [];
      const feed = async (): Promise<void> => {
        sent.push(String(sent.length));
        await producer.send({ topic: input, value: sent.at(-1)! });
      };
      const reader = cluster.consumer({ topics: [output], isolation: "readCommitted" });
      await reader.assign([{ topic: output, from: "earliest" }]);
      const reading = (async () => {
        for await (const { value } of reader) seen.push(value);
      })();
      let failure: Error | undefined;
      const first = run().catch((error: Error) => (failure = error));
      await vi.waitUntil(() => feed().then(() => failure ?? seen.length > 5), pollOptions);
      if (right === "user") await admin.alterUsers([{ name, delete: true }]);
      else await admin.createAcls(denials);
      await vi.waitUntil(() => feed().then(() => failure), pollOptions);
      await first;
      await admin.deleteAcls(denials);
      await cluster.addUser(name);
      const second = run();
      await feed();
      await Promise.race([second, vi.waitUntil(() => seen.includes(sent.at(-1)!), { timeout: 60_000 })]);
      stopping.abort();
      await Promise.all([second, reader.close(), reading]);
      expect(kind === "atLeastOnce" ? [...new Set(seen)] : seen).toEqual(sent);
    },
    120_000,
  );
});
