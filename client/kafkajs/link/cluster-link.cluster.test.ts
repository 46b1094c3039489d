// test: connecting, disconnecting, metadata and request events, beside kafkajs where it has a counterpart.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import original, { type Admin, type ISocketFactory, type KafkaConfig } from "kafkajs";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { apis } from "../../../proto/kafka/apis.ts";
import { linkTo, onBoth, quickRetry, visible } from "../../../test/kafkajs/links.ts";
import { Cluster } from "../../../testing/index.ts";
import { ProducerClient } from "../../producer/producer.ts";
import { Kafka } from "../kafka.ts";

let cluster: Cluster;
let brokers: string[];
beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1, settings: { "auto.create.topics.enable": true } });
  brokers = [cluster.bootstrap];
  await cluster.createTopic("orders", { partitions: 2 });
});
afterAll(() => cluster.stop());

/** Without `serve`, the port refuses connections. */
async function listener(serve?: (socket: Socket) => void): Promise<string> {
  const server = createServer((socket) => serve!(socket.on("error", () => {}).resume()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  if (serve === undefined) await once(server.close(), "close");
  else onTestFinished(() => void server.close());
  return `127.0.0.1:${port}`;
}

const connectOnly = (admin: Admin) => admin.connect();
const neverConnects: ISocketFactory = ({ host, port }) => connect({ host, port });

describe("connect fails like that of kafkajs", () => {
  const fail = (): never => {
    throw new Error("on purpose");
  };
  it.each<[string, () => Promise<object> | object]>([
    ["no brokers", () => ({ brokers: null })],
    ["an empty list", () => ({ brokers: [] })],
    ["an entry that is no string", () => ({ brokers: [...brokers, undefined] })],
    ["a function that throws", () => ({ brokers: fail })],
    ["a function that returns nothing", () => ({ brokers: async () => {} })],
    [
      "closed ports",
      async () => ({ brokers: [await listener(), await listener()], retry: { ...quickRetry, retries: 3 } }),
    ],
    [
      "a server that hangs up",
      async () => ({ brokers: [await listener((one) => one.once("data", () => one.end()))] }),
    ],
    ["a socket factory that throws", () => ({ brokers, socketFactory: fail })],
    [
      "a socket that takes too long",
      () => ({ brokers, socketFactory: neverConnects, connectionTimeout: 20 }),
    ],
  ])("with %s", async (_, makeConfig) => {
    const config = await makeConfig();
    const { theirs, ours } = await onBoth(() => config, connectOnly);
    expect(theirs).toMatchObject({ name: expect.stringMatching(/^KafkaJS/) });
    expect(ours).toEqual(theirs);
  });
});

describe("connect succeeds like that of kafkajs", () => {
  it.each<[string, () => Promise<object> | object]>([
    ["a dead and a malformed seed first", async () => ({ brokers: [await listener(), "a b", ...brokers] })],
    ["a function", () => ({ brokers: async () => brokers })],
    [
      "fractions, and numbers as strings",
      () => ({ brokers, requestTimeout: 9000.5, connectionTimeout: "9000", reauthenticationThreshold: "1" }),
    ],
    ["null and empty options", () => ({ brokers, ssl: null, sasl: null, retry: null, clientId: "" })],
    ["extreme timeouts", () => ({ brokers, requestTimeout: 2 ** 40, authenticationTimeout: 0 })],
    ["a timeout that is not enforced", () => ({ brokers, requestTimeout: 1, enforceRequestTimeout: false })],
  ])("with %s", async (_, makeConfig) => {
    const config = await makeConfig();
    const { theirs, ours } = await onBoth(
      () => config,
      (admin) => admin.connect().then(() => admin.fetchTopicOffsets("orders")),
    );
    expect(theirs).toHaveLength(2);
    expect(ours).toHaveLength(2);
  });

  it("when the first response takes longer than connectionTimeout", async () => {
    const [host, port] = cluster.bootstrap.split(":");
    const slow = await listener((client) => {
      const broker = connect(Number(port), host!).on("error", () => {});
      client.pipe(broker);
      setTimeout(() => broker.pipe(client), 400);
    });
    const config = { brokers: [slow], connectionTimeout: 200, retry: { retries: 0 } };
    expect(await onBoth(() => config, connectOnly)).toEqual({ theirs: undefined, ours: undefined });
  });
});

describe("disconnect", () => {
  const disconnected = { name: "KafkaJSNonRetriableError", message: "The client was disconnected" };
  const timers = (): number => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;

  it("ends a connect that waits for its brokers, its socket, a response or the next retry", async () => {
    const sockets: Socket[] = [];
    const watched =
      (isConnecting: boolean): ISocketFactory =>
      ({ host, port, onConnect }) => {
        sockets.push(connect({ host, port }, isConnecting ? onConnect : undefined));
        return sockets.at(-1)!;
      };
    let hasRequest = false;
    const silent = await listener((socket) => socket.once("data", () => (hasRequest = true)));
    const configs: KafkaConfig[] = [
      { brokers: () => new Promise(() => {}) },
      { brokers: [silent], socketFactory: watched(false) },
      { brokers: [silent], socketFactory: watched(true) },
      { brokers: [await listener()], retry: { initialRetryTime: 600_000 } },
    ];
    // The brokers' timers do not keep the process alive, so they are not counted.
    const before = timers();
    const links = configs.map((config) => linkTo({ connectionTimeout: 600_000, ...config }));
    const outcomes = links.map(({ link }) => link.connect().catch((error) => error));
    await vi.waitUntil(() => hasRequest && links[3]!.log.some(({ namespace }) => namespace === "BrokerPool"));
    for (const { link } of links) link.disconnect();
    expect(await Promise.all(outcomes)).toMatchObject(configs.map(() => disconnected));
    expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, true]);
    expect(timers()).toBeLessThanOrEqual(before);
  });

  it("does not disturb the next connect, which concurrent callers share", async () => {
    const socketFactory = vi.fn<ISocketFactory>(({ host, port, onConnect }) =>
      connect({ host, port }, onConnect),
    );
    const { link } = linkTo({ brokers, socketFactory });
    const first = link.connect().catch((error) => error);
    link.disconnect();
    await Promise.all([link.connect(), link.connect(), link.topics(["orders"])]);
    expect(await first).toMatchObject(disconnected);
    expect(link.isConnected).toBe(true);
    expect(socketFactory).toHaveBeenCalledTimes(1);
  });
});

describe("subscribe, while the brokers call its topic unknown,", () => {
  it.for([
    ["waits for the topic", { value: undefined }],
    ["ends at a disconnect", { reason: { message: "The client was disconnected" } }],
    ["fails like kafkajs in the end", { reason: { name: "KafkaJSProtocolError", code: 3 } }],
  ] as const)("%s", async ([what, outcome]) => {
    await using own = await Cluster.start({ brokers: 1, settings: { "auto.create.topics.enable": false } });
    const consumer = new Kafka({ brokers: [own.bootstrap], logLevel: 0 }).consumer({ groupId: "g" });
    onTestFinished(() => consumer.disconnect());
    const asked = new Promise<void>((resolve) => {
      consumer.on(consumer.events.REQUEST, ({ payload }) => payload.apiName === "Metadata" && resolve());
    });
    const subscribed = Promise.allSettled([consumer.subscribe({ topic: "late" })]);
    await asked;
    if (what === "waits for the topic") await own.createTopic("late");
    if (what === "ends at a disconnect") await consumer.disconnect();
    expect(await subscribed).toMatchObject([outcome]);
  });
});

describe("topics", () => {
  it.each(["missing", "not valid!", "x".repeat(300)])("fails like kafkajs for %s", async (topic) => {
    const options = { allowAutoTopicCreation: false };
    const consumer = new original.Kafka({ brokers, logLevel: 0 }).consumer({ groupId: "g", ...options });
    onTestFinished(() => consumer.disconnect());
    const theirs = await consumer.subscribe({ topic }).catch(visible);
    const { link } = linkTo({ brokers }, options);
    const [ours, other] = await Promise.all([link.topics([topic]).catch(visible), link.topics(["orders"])]);
    expect(theirs).toMatchObject({ name: "KafkaJSProtocolError" });
    expect(ours).toEqual(theirs);
    expect(other[0]!.partitions).toHaveLength(2);
  });

  it("has a missing topic created, but not again while it is idle", async () => {
    const { link } = linkTo({ brokers }, { metadataMaxAge: 0 });
    await vi.waitFor(() => link.topics(["fresh"]), 10_000);
    await cluster.admin().deleteTopics(["fresh"]);
    await vi.waitUntil(() => link.cluster.cache.errorOf("fresh") !== 0, 10_000);
    await new Promise<void>((resolve) => link.cluster.onUpdate(resolve));
    expect((await cluster.admin().listTopics()).map(({ name }) => name)).not.toContain("fresh");
    await vi.waitFor(() => link.topics(["fresh"]), 10_000);
  });

  it("keeps a topic fresh after a failed lookup, if it has found it before", async () => {
    await cluster.createTopic("returning");
    const { link } = linkTo({ brokers }, { metadataMaxAge: 0, allowAutoTopicCreation: false });
    await link.topics(["returning"]);
    await cluster.admin().deleteTopics(["returning"]);
    await vi.waitFor(() => expect(link.topics(["returning"])).rejects.toMatchObject({ code: 3 }), 10_000);
    await cluster.createTopic("returning", { partitions: 5 });
    await vi.waitUntil(() => link.cluster.cache.topic("returning")?.partitions.length === 5, 10_000);
  });

  it("shares one request among concurrent callers, keeps their order, and needs none later", async () => {
    const { link, events } = linkTo({ brokers });
    const requests: string[] = [];
    events.on(events.names.REQUEST, ({ payload }) => requests.push(payload.apiName));
    const order: number[] = [];
    await Promise.all([0, 1, 2].map((call) => link.topics(["orders"]).then(() => order.push(call))));
    await link.topics(["orders"]);
    expect(order).toEqual([0, 1, 2]);
    expect(requests).toEqual(["ApiVersions", "Metadata"]);
  });
});

describe("requests", () => {
  /** What is the same in each run. */
  const shape = ({ broker, clientId, apiName, apiKey, ...rest }: Record<string, unknown>): object => ({
    ...Object.fromEntries(Object.entries(rest).map(([name, value]) => [name, Number.isInteger(value)])),
    broker,
    clientId,
    apiName,
    apiKey,
  });

  it("are reported with the payload and the names of kafkajs", async () => {
    const { theirs, ours } = await onBoth(
      () => ({ brokers, clientId: "shop" }),
      async (admin) => {
        const payloads = new Map<string, object>();
        admin.on(admin.events.REQUEST, ({ payload }) => payloads.set(payload.apiName, shape(payload)));
        await admin.connect();
        await vi.waitFor(() => admin.describeGroups(["g"]), 10_000);
        return ["ApiVersions", "GroupCoordinator"].map((name) => payloads.get(name));
      },
    );
    expect(theirs).toMatchObject([{ clientId: "shop" }, { apiKey: 10 }]);
    expect(ours).toEqual(theirs);
  });

  it("time out with the event and the error of kafkajs", async () => {
    const silent = await listener(() => {});
    const config = {
      requestTimeout: 300,
      connectionTimeout: 140,
      authenticationTimeout: 1,
      retry: { retries: 0 },
    };
    const { theirs, ours } = await onBoth(
      () => ({ brokers: [silent], ...config }),
      async (admin) => {
        const payloads: object[] = [];
        admin.on(admin.events.REQUEST_TIMEOUT, ({ payload }) => payloads.push(shape(payload)));
        const { name, cause } = await admin.connect().catch((error) => error);
        return [name, cause.name, cause.message.replace(/version: \d/, ""), shape(cause), payloads];
      },
    );
    expect(theirs).toContain("KafkaJSRequestTimeoutError");
    expect(ours).toEqual(theirs);
  });

  it("wait for each other with maxInFlightRequests, however many they are", async () => {
    const { link, events } = linkTo({ brokers }, { maxInFlightRequests: 1 });
    await link.connect();
    const payloads: object[] = [];
    events.on(events.names.REQUEST_QUEUE_SIZE, ({ payload }) => payloads.push(payload));
    const [connection] = link.cluster.connections.connected("control");
    await Promise.all(Array.from({ length: 100 }, () => connection!.request(apis.Metadata, { topics: [] })));
    const common = { broker: cluster.bootstrap, clientId: "kafkajs" };
    expect([payloads[0], payloads[98], payloads.at(-1)]).toEqual(
      [1, 99, 0].map((queueSize) => ({ ...common, queueSize })),
    );
  });
});

it("leads running clients to brokers that have moved, and reports their requests and their log", async () => {
  await using moving = await Cluster.start({ brokers: 2, settings: { "auto.create.topics.enable": false } });
  await moving.createTopic("orders", { replicationFactor: 1 });
  const [host, port] = moving.brokers[0]!.address.split(":");
  const sockets: Socket[] = [];
  let current = "old";
  // Every address but the seed of the moment is dead, until the client has used the new seed.
  let isCutOff = false;
  const dead = Number((await listener()).split(":")[1]);
  const socketFactory: ISocketFactory = ({ onConnect, ...wanted }) => {
    if (wanted.host === current) isCutOff = false;
    const isDead = isCutOff || (wanted.host === "old" && current === "new");
    const target = isDead ? dead : wanted.host === current ? Number(port) : wanted.port;
    sockets.push(connect({ host: host!, port: target }, onConnect));
    return sockets.at(-1)!;
  };
  const { link, events, log } = linkTo({ brokers: () => [`${current}:1`], socketFactory });
  const requests: string[] = [];
  events.on(events.names.REQUEST, ({ payload }) => requests.push(payload.apiName));
  await link.connect();
  await using producer = new ProducerClient(link.env, link.clientOptions());
  await producer.send({ topic: "orders", value: "before" });
  [current, isCutOff] = ["new", true];
  for (const socket of sockets) socket.destroy();
  expect(await producer.send({ topic: "orders", value: "after" })).toMatchObject({ offset: 1 });
  expect(requests).toContain("Produce");
  const entries = log.map(({ namespace, label, log }) => `${label} ${namespace} ${log.message}`);
  expect(entries).toContain("DEBUG Client metadata refresh failed");
  expect(entries).toContainEqual(
    expect.stringMatching(/^ERROR Connection Connection error: connect ECONNREFUSED/),
  );
});
