// test: programs written for kafkajs, which load it by the given specifier.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./installed-project.ts";

/** Needs `Kafka`, `kafkajs` and `brokers`, and defines `exchange`, which resolves with "1,2,3,4". */
const exchange = `
  async function exchange(topic) {
    const kafka = new Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING });
    const [admin, producer, consumer] = [kafka.admin(), kafka.producer(), kafka.consumer({ groupId: topic })];
    await Promise.all([admin.connect(), producer.connect(), consumer.connect()]);
    await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] });
    for (const compression of [1, 2, 3, 4])
      await producer.send({ topic, compression, messages: [{ value: String(compression) }] });
    await consumer.subscribe({ topic, fromBeginning: true });
    const values = [];
    await new Promise((resolve, reject) => {
      const eachMessage = async ({ message }) => values.push(message.value) === 4 && resolve();
      consumer.run({ eachMessage }).catch(reject);
    });
    await Promise.all([admin.disconnect(), producer.disconnect(), consumer.disconnect()]);
    return values.join();
  }`;

/** Each takes the brokers and a topic name, and prints "1,2,3,4". */
export function exchangePrograms(specifier: string): Record<"kafkajs.mjs" | "kafkajs.cjs", string> {
  const main = `${exchange}
    const brokers = process.argv[2].split(",");
    exchange(process.argv[3]).then(console.log);`;
  return {
    "kafkajs.mjs": `import kafkajs, { Kafka } from "${specifier}";${main}`,
    "kafkajs.cjs": `const kafkajs = require("${specifier}"); const { Kafka } = kafkajs;${main}`,
  };
}

/** An ES module that prints the exported names, after checking that every way to load them agrees. */
export function everyImportForm(specifier: string): string {
  return `
  import assert from "node:assert/strict";
  import { createRequire } from "node:module";
  import byDefault, * as namespace from "${specifier}";
  const required = createRequire(import.meta.url)("${specifier}");
  assert.equal(byDefault, required);
  // With this mark, code that TypeScript or Babel compiled would look for a property "default".
  assert(!required.__esModule);
  for (const [name, { value, writable }] of Object.entries(Object.getOwnPropertyDescriptors(required))) {
    assert(writable && value === namespace[name], name);
    if (name.startsWith("KafkaJS")) assert.equal(value.name, name);
  }
  console.log(Object.keys(required).sort().join());`;
}

export function jestSuites(specifier: string): Record<string, string> {
  const load = `const kafkajs = require("${specifier}"); const { Kafka } = kafkajs;`;
  return {
    "spies.test.js": `${load}
      afterEach(() => jest.restoreAllMocks());
      test("spies on a method", () => {
        jest.spyOn(Kafka.prototype, "producer").mockReturnValue("fake");
        expect(new Kafka({ brokers: [] }).producer()).toBe("fake");
      });
      test("spies on the class", () => {
        jest.spyOn(kafkajs, "Kafka").mockImplementation(() => ({ isFake: true }));
        expect(new (require("${specifier}").Kafka)()).toEqual({ isFake: true });
      });
      test("sends and consumes", async () => {
        const cluster = await require("ottla/testing").Cluster.start({ brokers: 1 });
        const brokers = cluster.bootstrap.split(",");
        ${exchange}
        expect(await exchange("texts").finally(() => cluster.stop())).toBe("1,2,3,4");
      }, 60000);`,
    "automock.test.js": `jest.mock("${specifier}"); ${load}
      test("mocks everything", () => {
        expect(new Kafka().consumer()).toBeUndefined();
        expect(Kafka.prototype.consumer).toHaveBeenCalledTimes(1);
        expect(kafkajs.logLevel.DEBUG).toBe(5);
      });`,
    "factory.test.js": `
      jest.mock("${specifier}", () => ({ ...jest.requireActual("${specifier}"), Kafka: "fake" })); ${load}
      test("mocks a part", () => expect([Kafka, kafkajs.CompressionTypes.GZIP]).toEqual(["fake", 1]));`,
  };
}

/** TypeScript that uses every name that kafkajs declares. It prints the values that are missing: "[]". */
export function everyDeclaredName(specifier: string): string {
  const declarations = readFileSync(join(root, "node_modules/kafkajs/types/index.d.ts"), "utf8");
  const declared = [...declarations.matchAll(/^(?:export )?(type|interface|class|enum|const|var) (\w+)/gm)];
  const namesOf = (kinds: RegExp): string =>
    [...new Set(declared.filter(([, kind]) => kinds.test(kind!)).map(([, , name]) => name))].join(", ");
  const types = namesOf(/type|interface/);
  const values = namesOf(/class|enum|const|var/);
  return `
  import kafkajs from "${specifier}";
  import * as namespace from "${specifier}";
  import { ${values} } from "${specifier}";
  import type { ${types} } from "${specifier}";
  export type { ${types} };

  export async function bill(kafka: kafkajs.Kafka, error: unknown): Promise<namespace.RecordMetadata[]> {
    const consumer: Consumer = kafka.consumer({ groupId: "billing" });
    consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart satisfies boolean);
    await consumer.run({ eachMessage: async ({ message }) => void (message.offset satisfies string) });
    if (error instanceof KafkaJSProtocolError) error.code satisfies number;
    // @ts-expect-error: a consumer needs a group
    kafka.consumer({});
    const producer = kafka.producer({ createPartitioner: Partitioners.LegacyPartitioner });
    return producer.send({ topic: "bills", compression: CompressionTypes.GZIP, messages: [{ value: null }] });
  }

  const classes: (typeof Kafka)[] = [kafkajs.Kafka, namespace.Kafka];
  const all = Object.entries({ ${values}, ...classes });
  console.log(JSON.stringify(all.filter(([, value]) => value === undefined)));`;
}
