// test: a Kafka Streams application with Kafka's `streams` protocol moves to Ottla, as the plan advises.
import { execFile } from "node:child_process";
import { globSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { Admin, Producer } from "../../client/index.ts";
import { kafkaFrom, kafkaLibs } from "../../tools/bench/systems/apache-kafka.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottla, runCommand } from "../process/command.ts";
import { runCluster } from "../process/running-cluster.ts";
import { temporaryFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";

const libs = await kafkaLibs().catch(() => "");
const hasStreams = libs !== "" && globSync(join(libs, "kafka-streams-4.[2-9]*.jar")).length > 0;
const missing = hasStreams ? null : "Apache Kafka 4.2 or later, which needs Java and Maven";

async function printOrder(bootstrap: string, protocol: string): Promise<string[] | null> {
  const program = join(import.meta.dirname, "PrintOrders.java");
  const args = ["-XX:TieredStopAtLevel=1", "-cp", join(libs, "*"), program, bootstrap, protocol, "1"];
  return (await promisify(execFile)("java", args, { timeout: 120_000 })).stdout.match(/^order \d$/gm);
}

it("resumes at its next record with the classic protocol", {
  timeout: 400_000,
  ...skipWhen(missing),
}, async () => {
  const settings = { "offsets.topic.num.partitions": "1" };
  const environment = { KAFKA_ANCHOR_HEAP: "-Xmx512m -XX:TieredStopAtLevel=1" };
  await using kafka = await kafkaFrom(null, temporaryFolder())({ brokers: 1, settings, environment });
  await using target = await runCluster({ brokers: 1, settings });
  const { bootstrap } = kafka.connection;
  await using admin = new Admin({ bootstrap });
  await using producer = new Producer({ bootstrap });
  await admin.createTopics([{ name: "orders", partitions: 1, replicationFactor: 1 }]);
  await producer.send({ topic: "orders", value: "order 1" });
  expect(await printOrder(bootstrap, "streams")).toEqual(["order 1"]);
  await producer.send({ topic: "orders", value: "order 2" });

  const ends = ["--from", bootstrap, "--bootstrap", target.cluster.bootstrap];
  const advice = /group printing uses Kafka's streams protocol.*group\.protocol=classic/;
  expect((await ottla(["mirror", "plan", ...ends])).out).toMatch(advice);
  await using mirror = runCommand(["mirror", "run", ...ends]);
  await until("it has caught up", () => mirror.output().includes("caught up"), { state: mirror.output });
  expect(await ottla(["mirror", "promote", "--all", "--execute", ...ends])).toMatchObject({
    code: 0,
    err: expect.stringMatching(advice),
  });
  expect(await printOrder(target.cluster.bootstrap, "classic")).toEqual(["order 2"]);
});
