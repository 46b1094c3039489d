// The application of application.ts, with Ottla's client.
import { createInterface } from "node:readline";
import { Consumer, Producer } from "../../../client/index.ts";

const [role, bootstrap = "", topic = ""] = process.argv.slice(2);
const options = { bootstrap, logLevel: "error" } as const;

if (role === "producer") {
  await using producer = new Producer(options);
  // A failed send ends the process, as an unhandled rejection.
  for await (const id of createInterface({ input: process.stdin }))
    void producer.send({ topic, key: id, value: id });
} else {
  const consumer = new Consumer({ ...options, groupId: topic, offsetReset: "earliest" });
  await consumer.subscribe([topic]);
  for await (const { value } of consumer) process.stdout.write(`${Buffer.from(value!)}\n`);
}
