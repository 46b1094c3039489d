// test: the examples of Connect do what their README says.
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ConnectWorker } from "../../connect/worker.ts";
import { Cluster } from "../../testing/index.ts";
import { readConnectorFiles } from "../../tools/cli/connect/connector-files.ts";
import { skipWhen } from "../parts/missing.ts";
import { suiteFolder } from "../support/folders.ts";
import { type DatabaseServer, password, type TestDatabase } from "./servers/database-server.ts";
import { missingOpensearch, type SearchServer, startOpensearch } from "./servers/opensearch.ts";
import { missingPostgres, startPostgres } from "./servers/postgres.ts";

const examples = fileURLToPath(new URL("../../examples/connect", import.meta.url));
const folder = suiteFolder();

describe("examples", skipWhen(missingPostgres ?? missingOpensearch), () => {
  let server: DatabaseServer;
  let database: TestDatabase;
  let search: SearchServer;
  let cluster: Cluster;
  let worker: ConnectWorker;
  const document = async (id: string) => (await search.documents("shop.orders")).get(id);

  beforeAll(async () => {
    [server, search, cluster] = await Promise.all([
      startPostgres(),
      startOpensearch(),
      Cluster.start({ brokers: 1 }),
    ]);
    database = await server.createDatabase();
    for (const name of ["SHOP", "HOURS", "BANK"]) {
      process.env[`${name}_URL`] = `${database.url}?password=${encodeURIComponent(password)}`;
      process.env[`${name}_USER`] = name === "BANK" ? "writer" : "reader";
    }
    process.env.SEARCH_URL = search.url;
    process.env.BANK_FILE = join(folder, "bank.csv");
    process.env.PEOPLE_FOLDER = join(folder, "people");
    const settings = { "bootstrap.servers": cluster.bootstrap, listeners: "http://127.0.0.1:0" };
    worker = await ConnectWorker.start({ tasks: "here", settings });
  }, 200_000);

  afterAll(async () => {
    await worker?.close();
    await search?.[Symbol.asyncDispose]();
    await cluster?.[Symbol.asyncDispose]();
    await database?.[Symbol.asyncDispose]();
    await server?.[Symbol.asyncDispose]();
  });

  const run = async (name: string): Promise<void> => {
    for (const connector of readConnectorFiles([join(examples, name)]).connectors)
      await worker.put(connector);
  };

  it("search: a table goes into a search index, without its cards", async () => {
    await database.sql(
      `CREATE TABLE orders
         (id SERIAL PRIMARY KEY, item TEXT, card TEXT, changed TIMESTAMPTZ NOT NULL DEFAULT now())`,
    );
    await database.sql("INSERT INTO orders (item, card) VALUES ('a suit', '4111'), ('a hat', '4222')");
    await run("search");
    await expect.poll(() => document("2")).toMatchObject({ id: 2, item: "a hat" });
    expect(await document("2")).not.toHaveProperty("card");
    await database.sql("UPDATE orders SET item = 'a coat', changed = now() WHERE id = 1");
    await expect.poll(() => document("1")).toMatchObject({ item: "a coat" });
  });

  it("people: files of a folder become records, and are put away", async () => {
    const people = process.env.PEOPLE_FOLDER!;
    mkdirSync(people);
    writeFileSync(join(folder, "new.csv"), "id,name\n7,Gregor\n8,Grete\n");
    await run("people");
    copyFileSync(join(folder, "new.csv"), join(people, "new.csv"));
    await expect.poll(() => existsSync(join(people, "finished", "new.csv"))).toBe(true);
    const consumer = cluster.consumer();
    await consumer.assign([{ topic: "people" }]);
    const found = [];
    for await (const { key, value } of consumer.readToEnd())
      found.push([String(key), JSON.parse(String(value))]);
    expect(found).toEqual([
      ["7", { id: "7", name: "Gregor" }],
      ["8", { id: "8", name: "Grete" }],
    ]);
  });

  it("payroll: hours become a file for the bank", async () => {
    await database.sql("CREATE TABLE hours (name TEXT, account TEXT, hours INT, rate INT)");
    await database.sql(
      "INSERT INTO hours VALUES ('Josef', 'CZ1', 10, 20), ('Josef', 'CZ1', 5, 20), ('Karl', 'CZ2', 8, 15)",
    );
    await run("payroll");
    const lines = "CZ1;300;Salary Josef\nCZ2;120;Salary Karl\n";
    await expect
      .poll(() => existsSync(process.env.BANK_FILE!) && readFileSync(process.env.BANK_FILE!, "utf8"), {
        timeout: 10_000,
      })
      .toBe(lines);
  });

  it("cards: payments are settled in a table, and a bad one is kept", async () => {
    await cluster.createTopic("card-payments", { partitions: 2 });
    const producer = cluster.producer();
    const pay = (key: string, value: string) => producer.send({ topic: "card-payments", key, value });
    await pay("a", '{"payment":"a","merchant":"Savoy","amount":"1250","card":"4111"}');
    await pay("b", '{"payment":"b","merchant":"Savoy","amount":"much"}');
    await pay("c", '{"payment":"c","merchant":"Louvre","amount":"99"}');
    await run("cards");
    const rows = () => database.sql("SELECT * FROM settlements ORDER BY payment").catch(() => []);
    await expect.poll(rows).toEqual([
      { payment: "a", merchant: "Savoy", amount: "1250" },
      { payment: "c", merchant: "Louvre", amount: "99" },
    ]);
    const consumer = cluster.consumer();
    await consumer.assign([{ topic: "card-payments-refused" }]);
    for await (const { value } of consumer) {
      expect(String(value)).toContain("much");
      break;
    }
  });
});
