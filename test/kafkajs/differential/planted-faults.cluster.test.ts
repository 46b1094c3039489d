// test: the comparison notices faults that are planted in a copy of kafkajs, and passes kafkajs itself.
import type { Consumer, ConsumerConfig, ConsumerRunConfig, KafkaMessage, ProducerConfig } from "kafkajs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { Cluster } from "../../../testing/index.ts";
import { compare, outcomeOf, sideBySide } from "./comparison.ts";
import { families } from "./generator.ts";
import { type GroupProgram, printProgram } from "./program.ts";
import { type Library, original } from "./stage.ts";

interface Fault {
  readonly options?: (given: ConsumerConfig) => Partial<ConsumerConfig>;
  readonly run?: (given: ConsumerRunConfig) => ConsumerRunConfig;
  readonly methods?: (real: Consumer) => Partial<Consumer>;
  readonly producer?: ProducerConfig;
}

function planted(fault: Fault): Library {
  class Kafka extends original.Kafka {
    override producer(options?: ProducerConfig) {
      return super.producer({ ...options, ...fault.producer });
    }

    override consumer(options: ConsumerConfig): Consumer {
      const real = super.consumer({ ...options, ...fault.options?.(options) });
      const run = (config: ConsumerRunConfig = {}) => real.run({ ...config, ...fault.run?.(config) });
      return { ...real, run, ...fault.methods?.(real) };
    }
  }
  return { ...original, Kafka };
}

/** Calls the handler with the messages that `change` returns instead. */
const delivering = (change: (message: KafkaMessage) => KafkaMessage[]): Fault => ({
  run: ({ eachMessage }) => ({
    ...(eachMessage && {
      async eachMessage(payload) {
        for (const message of change(payload.message)) await eachMessage({ ...payload, message });
      },
    }),
  }),
});

const movingKeys: Fault = { producer: { createPartitioner: original.Partitioners.LegacyPartitioner } };

/** The pattern selects the programs that use the feature. */
const faults: [string, RegExp, Fault][] = [
  ["drops headers", /trace/, delivering((message) => [{ ...message, headers: {} } as KafkaMessage])],
  ["moves keys", /partitions: [2-4].*Default/, movingKeys],
  ["always commits", /autoCommit: false/, { run: () => ({ autoCommit: true }) }],
  ["ignores the threshold", /partitions: 1.*Threshold: 1/s, { run: () => ({ autoCommitThreshold: null }) }],
  ["always resolves a batch", /AutoResolve: false.*take: 1/, { run: () => ({ eachBatchAutoResolve: true }) }],
  ["reads aborted messages", /Uncommitted: false.*abort/s, { options: () => ({ readUncommitted: true }) }],
  [
    "retries once more",
    /times: 4/,
    { options: ({ retry }) => ({ retry: { ...retry, retries: retry!.retries! + 1 } }) },
  ],
  [
    "seeks too far",
    /'seek', by/,
    {
      methods: (real) => ({ seek: (place) => real.seek({ ...place, offset: String(+place.offset + 1) }) }),
    },
  ],
  ["does not pause", /'pause', topic/, { methods: (real) => ({ pause: () => real.pause([]) }) }],
  ["disconnects on stop", /\d: \{ do: 'stop'/, { methods: (real) => ({ stop: real.disconnect }) }],
];

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster.stop());

const programs = Array.from({ length: 200 }, (_, index) => families.solo(1 + index));

it("finds no difference between two runs of kafkajs", { timeout: 300_000 }, async () => {
  const options = { bootstrap: cluster.bootstrap, patienceMs: 60_000 };
  const found = await sideBySide(programs.slice(0, 8), 8, (program) => compare(program, original, options));
  expect(found.filter((difference) => difference !== null)).toEqual([]);
});

it("notices each fault in a solo program", { timeout: 300_000 }, async () => {
  const missed = await sideBySide(faults, 10, async ([name, uses, fault]) => {
    for (const program of programs.filter((one) => uses.test(printProgram(one))).slice(0, 12)) {
      const found = await compare(program, planted(fault), {
        bootstrap: cluster.bootstrap,
        patienceMs: 3_000,
      });
      // A step that a busy machine did not finish in time proves nothing.
      if (found !== null && found.log !== "problems") return [];
    }
    return [name];
  });
  expect(missed.flat()).toEqual([]);
});

const pair: GroupProgram = {
  kind: "group",
  partitions: 3,
  partitioner: "DefaultPartitioner",
  assigner: "default",
  steps: [
    { do: "switchProducer", side: "old" },
    { do: "join", member: "a", side: "old", run: { handler: "eachMessage" } },
    { do: "switchProducer", side: "tested" },
    { do: "join", member: "b", side: "tested", run: { handler: "eachMessage" } },
    { do: "disconnect", member: "a" },
  ],
};

/** Reports each message as one of the next partition, which another member may own. */
const trespassing: Fault = {
  run: ({ eachMessage }) => ({
    eachMessage: (payload) =>
      eachMessage!({ ...payload, partition: (payload.partition + 1) % pair.partitions }),
  }),
};

it.concurrent.each<[string, Fault]>([
  [
    "a stored message was not handled",
    delivering((message) => (String(message.value) === "70" ? [] : [message])),
  ],
  ["a message was handled twice", delivering((message) => [message, message])],
  ["a partition had two owners", trespassing],
  ["a key moved", movingKeys],
])("notices in a group that %s", { timeout: 300_000 }, async (rule, fault) => {
  const [seen] = await outcomeOf(pair, planted(fault), { bootstrap: cluster.bootstrap, patienceMs: 60_000 });
  expect(seen!["broken rules"]).toContain(rule);
});
