// test: the steps of the guides work with exactly the role or the ACLs that they name. Beside this file,
// roles.process.test.ts runs the applications, and others have the redrive and the mirror.
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { Consumer, deadLetter, Producer, topic } from "../../client/index.ts";
import { avro } from "../../registry/index.ts";
import { Streams } from "../../streams/index.ts";
import { tokenHeader } from "../../tools/console/server/guard.ts";
import { recordsOf } from "../connect/test-worker.ts";
import { testConsole } from "../console/api-client.ts";
import { runCommand } from "../process/command.ts";
import { until } from "../support/until.ts";
import { CommandsFixture } from "./commands-fixture.ts";

let fixture: CommandsFixture;

beforeAll(async () => {
  fixture = await CommandsFixture.start();
});
afterAll(() => fixture?.stop());

const countIn = async (name: string): Promise<number> => (await recordsOf(fixture.cluster, name)).length;
/** Commands ask about the cluster, and do without the answer. */
const denials = (name: string): string[] =>
  fixture.denials(name).filter((one) => !one.startsWith("DESCRIBE CLUSTER"));
const order = { type: "record", name: "Order", fields: [{ name: "cents", type: "int" }] } as const;

it("a producer creates its topic and writes in transactions, and a consumer resets its group", async () => {
  const shop = await fixture.addTeam("shop", "producer:sales,create,transactional-id=shop-1");
  await shop.out("topic create sales");
  await using producer = new Producer({ ...shop.login, transactionalId: "shop-1" });
  await producer.transaction((transaction) => transaction.send({ topic: "sales", value: "a" }));
  await producer.beginTransaction().send({ topic: "sales", value: "b" });
  expect(await shop.out("transactions list")).toContain("shop-1");
  await shop.out("transactions abort shop-1 --execute");
  const reader = await fixture.addTeam("reader", "consumer:sales");
  await reader.out("group reset reader --topic sales --to-earliest --execute");
  await reader.out("consume sales --group reader --max 1");
  expect(await reader.out("group describe reader")).toContain("sales");
  expect(denials("shop")).toEqual([]);
});

it("the roles for a topic cover its subjects, also in its dead letters", async () => {
  const orders = topic("orders", { value: avro(order) });
  await fixture.cluster.createTopic(orders);
  const till = await fixture.addTeam("till", "producer:orders");
  await using producer = new Producer(till.login);
  await producer.send({ topic: orders, value: { cents: 7 } });
  const { login, out } = await fixture.addTeam("billing", "consumer:orders,failure-topics");
  await using consumer = new Consumer({
    ...login,
    groupId: "billing",
    offsetReset: "earliest",
    topics: [orders],
  });
  await consumer.subscribe(["orders"]);
  const run = consumer.run({
    onError: deadLetter(),
    eachRecord: () => Promise.reject(new Error("no price")),
  });
  await Promise.race([run, expect.poll(() => countIn("orders-dlq")).toBe(1)]);
  expect(await out("group describe billing")).toContain("orders-dlq: 1;");
  expect(await out("schemas show orders-value")).toContain("cents");
  const support = await fixture.addTeam("support", "consumer:orders-dlq", "describe topic:orders");
  expect(await support.out("consume orders-dlq --from-beginning --to-end")).toMatch(/"cents": ?7/);
  expect([...denials("till"), ...denials("billing")]).toEqual([]);
});

it("a Streams application with schemas is described, skipped and reset with its role", async () => {
  const votes = topic("votes", { value: avro(order) });
  const latest = topic("latest", { value: avro(order) });
  for (const one of [votes, latest]) await fixture.cluster.createTopic(one, { partitions: 1 });
  const vote = () => fixture.cluster.producer().send({ topic: votes, key: "k", value: { cents: 1 } });
  const team = await fixture.addTeam("poll", "streams-app:poll,in=votes,out=latest");
  const stateFolder = join(fixture.folder, "state");
  const runUntil = async (results: number): Promise<void> => {
    const app = new Streams("poll");
    app.table(votes).toStream().to(latest);
    await using running = await app.start({ ...team.login, stateFolder });
    await Promise.race([running.ended, expect.poll(() => countIn("latest")).toBeGreaterThanOrEqual(results)]);
    expect(await team.out("streams describe poll")).toContain("votes");
  };
  await vote();
  await runUntil(1);
  await vote();
  await team.out("streams skip poll --topic votes --partition 0 --offset 1 --execute");
  await team.out("streams adopt poll --execute");
  await team.out("streams reset poll --execute --state", stateFolder);
  await runUntil(2);
  expect(denials("poll")).toEqual([]);
});

it("a standalone registry runs with the rights in its table", async () => {
  const other = await CommandsFixture.start({ "ottla.schemas.listener": "" });
  onTestFinished(() => other.stop());
  const { file } = await other.addTeam(
    "registry",
    "read,write,describe-configs,create topic:_schemas",
    "read group:schema-registry",
    "write transactional-id:ottla-schemas-_schemas",
  );
  await using serving = runCommand([
    "schemas",
    "serve",
    "--listen",
    "127.0.0.1:0",
    "--bootstrap",
    other.cluster.bootstrap,
    "--command-config",
    file,
  ]);
  const urlOf = () => /ready at (\S+)/.exec(serving.output())?.[1];
  await until("it listens", () => urlOf() !== undefined, { state: serving.output });
  const body = JSON.stringify({ schema: JSON.stringify(order) });
  const request = { method: "POST", body, headers: { "content-type": "application/json" } };
  const register = async () => (await fetch(`${urlOf()}/subjects/a-value/versions`, request)).json();
  await expect.poll(register).toMatchObject({ id: 1 });
});

it("an observer monitors, and gets each row of the console's table with its ACLs", async () => {
  await fixture.cluster.createTopic("stock", { partitions: 1 });
  await fixture.cluster.admin().alterGroupOffsets("audit", [{ topic: "stock", partition: 0, offset: 0 }]);
  const team = await fixture.addTeam("viewer", "observer");
  for (const line of [
    "group describe audit",
    "cluster quorum",
    "mirror describe",
    "config describe --topic stock",
  ])
    await team.out(line);
  await using shown = await testConsole({ connection: team.login });
  const works = async (path: string, body?: object): Promise<void> => {
    const headers = { [tokenHeader]: shown.options.token, "content-type": "application/json" };
    const post = body && { method: "POST", body: JSON.stringify(body) };
    const response = await fetch(`${shown.url}/api/${path}`, { headers, ...post });
    const text = await response.text();
    expect([path, response.status, text]).toEqual([path, 200, expect.not.stringContaining('"denied"')]);
  };
  const pages = "cluster/overview cluster/map cluster/mirrors topics/list topics/one?name=stock groups/list";
  const more = "topics/logs?name=stock streams/list schemas/list transactions/open access/users access/acls";
  for (const path of `${pages} ${more} access/authorizer access/quotas brokers/moves`.split(" "))
    await works(path);
  await works("read/groups/one", { group: "audit" });
  await fixture.out("acl add viewer read topic:*");
  await works("transactions/blockers");
  await fixture.out("acl add viewer alter cluster");
  await works("cluster/elect-leaders", {});
  await fixture.out("acl add viewer write,create topic:__ottla_canary");
  await works("failover/canary", { isOn: true });
  await expect.poll(() => countIn("__ottla_canary")).toBeGreaterThan(0);
});

it("a transaction that a login may not see is not aborted as a hanging one", async () => {
  await fixture.cluster.createTopic("ledger", { partitions: 1 });
  await using producer = fixture.cluster.producer({ transactionalId: "bank" });
  const transaction = producer.beginTransaction();
  await transaction.send({ topic: "ledger", value: "a", timestamp: Date.now() - 5_000 });
  const team = await fixture.addTeam("operator", "read topic:ledger", "describe topic:*", "alter cluster");
  const abort = "transactions abort --hanging --topic ledger --idle-for 1s --execute";
  const { code, err } = await team.run(abort);
  expect([code, err]).toEqual([1, expect.stringContaining("describe on transactional-id:*")]);
  await fixture.out("acl add operator describe transactional-id:*");
  expect((await team.run(abort)).err).toContain("no hanging transactions");
  await fixture.out("acl add operator describe transactional-id:ban* --deny");
  expect((await team.run(abort)).err).toContain("cannot check whether these transactions");
  await transaction.commit();
  expect(await countIn("ledger")).toBe(1);
});
