// test: a hundred generated scenarios keep the rules of the model, and together use every feature.
import { expect, it } from "vitest";
import { scenarioOf } from "./generator.ts";
import { runScenario } from "./run.ts";

/** Not `testSeed`: some features are so rare that other seeds may lack them. */
const firstSeed = 1;

const features = {
  way: ["records", "batches", "eachRecord", "eachBatch", "pipeline"],
  order: ["partition", "key", "none"],
  policy: ["stop", "skip", "retry", "retryTopics", "deadLetter"],
  commit: [
    "consumer",
    "offsets",
    "context",
    "txConsumer",
    "txOffsets",
    "in onRevoked",
    "partway through a batch",
  ],
  autoCommit: ["true", "false"],
  protocol: ["classic", "consumer"],
  offsetReset: ["earliest", "latest"],
  subscription: ["list", "RegExp", "re2", "RegExp, matching failure topics", "re2, matching failure topics"],
  brokers: ["1", "3"],
  groups: ["1", "2"],
  members: ["1", "2", "3"],
  input: ["plain", "committed", "aborted", "oldRetry"],
  stop: ["close", "signal", "runSignal", "kill"],
  topic: [
    "created late",
    "grows",
    "recreated with fewer partitions",
    "recreated with as many or more partitions",
  ],
  transaction: [
    "committed",
    "aborted",
    "a producer per partition",
    "with retryTopics",
    "ahead of an unfinished record",
  ],
  handler: [
    "fails before its commit",
    "fails inside its commit",
    "fails after its commit",
    "takes long",
    "outlasts its partition",
    "pauses",
    "pauses before a mark",
    "pauses after a mark",
    "seeks back",
    "seeks forward",
    "closes",
    "unsubscribes",
    "context.processed",
    "FailedRecordError",
    "returns on isStale()",
    "COMMIT_FENCED",
  ],
};

const events = [
  "handlers run concurrently",
  "a record overtakes an unfinished one",
  "a finished record is handled again",
  "a large record fails",
  "a retry is handled",
  "a retry without a group is handled",
  "a partition changes its owner",
  "partitions are revoked",
  "partitions are lost",
  "the network is cut",
];

// Each has found a race that is rare among the others.
it.each([283, 297, 1018, 1254, 1262, 1986, 3359, 3443, 4088, 4983, 800427])(
  "scenario %i keeps the rules of the model",
  async (seed) => {
    expect((await runScenario(scenarioOf(seed))).violation).toBe(null);
  },
);

it("generated consumers and handlers keep the rules of the model", { timeout: 180_000 }, async () => {
  const seen = new Set<string>();
  const failures: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + 100; seed++) {
    const { violation, features: occurred } = await runScenario(scenarioOf(seed));
    for (const feature of occurred) seen.add(feature);
    const replay = `node test/handlers/main.ts --seed ${seed} --scenarios 1`;
    if (violation !== null) failures.push(`${violation.rule}: ${violation.text} (${replay})`);
  }
  expect(failures).toEqual([]);
  const named = Object.entries(features).flatMap(([name, values]) => values.map((one) => `${name}: ${one}`));
  expect([...named, ...events].filter((feature) => !seen.has(feature))).toEqual([]);
});
