// test: pipelines on a fake cluster: each record has its results exactly once, whatever happens to members,
// handlers, brokers and connections.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { probeConnections } from "../../test/support/fakes/connection-probe.ts";
import { randomFault } from "../../test/support/fakes/random-fault.ts";
import { TransactionFixture } from "../../test/support/fakes/transaction-fixture.ts";
import { HandlerError } from "../errors.ts";
import type { ClientEvent } from "../events.ts";
import { json, string } from "../topics/codecs.ts";
import { type AnyTopic, type RawTopic, topic } from "../topics/topic.ts";
import { deadLetter, retry, retryTopics, skip } from "./failure-policy.ts";
import { runPipeline } from "./pipeline.ts";
import type { PipelineOptions, PipelineOutput } from "./pipeline-options.ts";

interface Started {
  readonly ended: Promise<Error | null>;
  stop(): void;
}

const words = topic("in", { value: string() });
const copy = ({ value, partition }: { value: string; partition: number }, output: PipelineOutput): void =>
  output.send({ topic: "out", partition, value });

function start<T extends AnyTopic = typeof words>(
  fixture: TransactionFixture,
  options: Partial<PipelineOptions<T>> = {},
): Started {
  const stopping = new AbortController();
  const ended = runPipeline<T>(fixture.cluster.client, {
    bootstrap: fixture.cluster.bootstrap,
    groupId: "g",
    from: [words] as never,
    each: copy as never,
    signal: stopping.signal,
    ...options,
    consumer: {
      heartbeatIntervalMs: 200,
      sessionTimeoutMs: 3_000,
      rebalanceTimeoutMs: 4_000,
      ...options.consumer,
    },
  } as PipelineOptions<T>).then(
    () => null,
    (error: Error) => error,
  );
  return { ended, stop: () => stopping.abort() };
}

const numbers = (count: number, name = "v"): string[] =>
  Array.from({ length: count }, (_, index) => `${name}${index}`);

describe("a pipeline", () => {
  it("writes the result of each record, and continues where the last one ended", async () => {
    const fixture = new TransactionFixture("newer");
    for (let round = 0; round < 3; round++) {
      fixture.write("in", 0, numbers(10, `${round} a`));
      fixture.write("in", 1, numbers(10, `${round} b`));
      const pipeline = start(fixture, { transactionalId: "copier" });
      await fixture.until(() => fixture.committed().length === 20 * (round + 1));
      pipeline.stop();
      expect(await fixture.world.run(pipeline.ended)).toBeNull();
    }
    const expected = ["a", "b"].flatMap((name) =>
      [0, 1, 2].flatMap((round) => numbers(10, `${round} ${name}`)),
    );
    expect(fixture.committed()).toEqual(expected);
  });

  it("passes every connection option to all of its clients", async () => {
    using probe = probeConnections();
    const fixture = new TransactionFixture("newer");
    fixture.write("in", 0, numbers(2));
    const pipeline = start(fixture, {
      ...probe.option,
      clientId: "shared",
      producer: { clientId: "writer" },
      // The dead-letter topic is created by an admin client.
      onError: deadLetter(),
      each: (record, output) => {
        if (record.value === "v0") throw new Error("invalid");
        copy(record, output);
      },
    });
    await fixture.until(() => fixture.committed().length === 1);
    pipeline.stop();
    expect(await fixture.world.run(pipeline.ended)).toBeNull();
    expect(fixture.cluster.requests.map(({ api }) => api)).toContain("CreateTopics");
    expect(new Set(probe.reached)).toEqual(new Set(["shared", "writer"]));
    expect(probe.missed).toEqual([]);
  });

  it("ends with a handler that fails for good, and reads its record again the next time", async () => {
    const fixture = new TransactionFixture("newer");
    fixture.write("in", 0, numbers(5));
    const failing = start(fixture, {
      each: (record, output) => {
        copy(record, output);
        if (record.value === "v3") throw new Error("not this one");
      },
    });
    const error = (await fixture.world.run(failing.ended)) as HandlerError;
    expect(error).toBeInstanceOf(HandlerError);
    expect(error.message).toBe("pipeline: in-0 at offset 3: the handler failed: not this one");
    expect(fixture.committed()).toEqual(["v0", "v1", "v2"]);
    expect(fixture.groups.committed("g", "in", 0)).toBe(3);
    const next = start(fixture);
    await fixture.until(() => fixture.committed().length === 5);
    next.stop();
    expect(await fixture.world.run(next.ended)).toBeNull();
    expect(fixture.committed()).toEqual(numbers(5));
  });

  it("retries, and then writes a dead letter in the same transaction", async () => {
    const fixture = new TransactionFixture("newer");
    fixture.write("in", 0, numbers(4));
    fixture.write("in", 1, numbers(4, "w"));
    const calls: string[] = [];
    const events: ClientEvent["kind"][] = [];
    const pipeline = start(fixture, {
      onError: retry({ attempts: 3, backoffMs: 200, jitter: 0 }).orElse(deadLetter()),
      each: (record, output) => {
        calls.push(record.value);
        copy(record, output);
        if (record.value === "v1") throw new Error("broken");
      },
      consumer: { onEvent: ({ kind }) => void (kind.startsWith("record") && events.push(kind)) },
    });
    await fixture.until(() => fixture.committed().length === 7);
    pipeline.stop();
    expect(await fixture.world.run(pipeline.ended)).toBeNull();
    expect(fixture.committed()).toEqual(["v0", "v2", "v3", ...numbers(4, "w")]);
    expect(calls.filter((value) => value === "v1").length).toBe(3);
    expect(events).toEqual(["recordRetried", "recordRetried", "recordMoved"]);
    const [letter] = fixture.cluster.log("in-dlq").committedRecords();
    const headers = Object.fromEntries(
      letter!.headers.map(({ key, value }) => [key, Buffer.from(value!).toString()]),
    );
    expect(headers).toMatchObject({
      "ottla-error-topic": "in",
      "ottla-error-offset": "1",
      "ottla-error-attempts": "3",
      "ottla-error-message": "broken",
    });
  });

  it.each([
    { consumer: false, expected: ["pipeline"] },
    { consumer: true, expected: ["consumer"] },
  ])("reports a failed record to onEvent (overridden by the consumer: $consumer)", async (row) => {
    const fixture = new TransactionFixture("newer");
    fixture.write("in", 0, numbers(2));
    const heardBy: string[] = [];
    const listener = (name: string) => (event: ClientEvent) => {
      if (event.kind === "recordSkipped") heardBy.push(name);
    };
    const pipeline = start(fixture, {
      onError: skip(),
      each: (record, output) => {
        if (record.value === "v0") throw new Error("broken");
        copy(record, output);
      },
      onEvent: listener("pipeline"),
      consumer: row.consumer ? { onEvent: listener("consumer") } : {},
    });
    await fixture.until(() => fixture.committed().length === 1);
    pipeline.stop();
    expect(await fixture.world.run(pipeline.ended)).toBeNull();
    expect(heardBy).toEqual(row.expected);
  });

  it("skips what does not fit its types, and says which records do not", async () => {
    const fixture = new TransactionFixture("newer");
    const orders = topic("in", { value: json<{ id: number }>() });
    fixture.write("in", 0, ['{"id":1}', "no json", '{"id":2}']);
    const each = ({ value }: { value: { id: number } }, output: PipelineOutput): void =>
      output.send({ topic: "out", partition: 0, value: String(value.id) });
    const strict = start<typeof orders>(fixture, { from: [orders], each: each as never });
    expect((await fixture.world.run(strict.ended))?.message).toMatch(
      /in-0 at offset 1: it cannot be decoded/,
    );
    const lenient = start<typeof orders>(fixture, { from: [orders], each: each as never, onError: skip() });
    await fixture.until(() => fixture.committed().length === 2);
    lenient.stop();
    await fixture.world.run(lenient.ended);
    expect(fixture.committed()).toEqual(["1", "2"]);
  });

  it("commits what is done while a handler is slow", async () => {
    const fixture = new TransactionFixture("newer");
    fixture.write("in", 0, ["fast", "slow", "last"]);
    const { clock } = fixture.cluster.client;
    const pipeline = start(fixture, {
      transactionTimeoutMs: 1_000,
      each: async (record, output) => {
        copy(record, output);
        if (record.value === "slow") await sleep(clock, 5_000);
      },
    });
    await fixture.until(() => fixture.committed().length === 1);
    const committedMs = clock.monotonicMs();
    await fixture.until(() => fixture.committed().length === 3);
    expect(clock.monotonicMs() - committedMs).toBeGreaterThan(4_000);
    pipeline.stop();
    await fixture.world.run(pipeline.ended);
    expect(fixture.committed()).toEqual(["fast", "slow", "last"]);
    expect([...fixture.transactions.ids.values()].map(({ state }) => state)).toEqual(["CompleteCommit"]);
  });

  it("commits only offsets that have changed", async () => {
    const fixture = new TransactionFixture("newer", { partitions: 50 });
    fixture.write("in", 7, ["a"]);
    const pipeline = start(fixture);
    await fixture.until(() => fixture.committed().length === 1);
    const { requests } = fixture.cluster;
    requests.length = 0;
    fixture.write("in", 9, ["b"]);
    await fixture.until(() => fixture.committed().length === 2);
    const [commit] = requests.filter(({ api }) => api === "TxnOffsetCommit");
    const partitions = commit!.body.topics[0].partitions;
    expect(partitions).toMatchObject([{ partitionIndex: 9, committedOffset: 1 }]);
    pipeline.stop();
    await fixture.world.run(pipeline.ended);
  });

  it("waits for topics that do not exist yet, and ends if a result has no topic", async () => {
    const fixture = new TransactionFixture("newer");
    const later = topic("later", { value: string() });
    const pipeline = start<typeof later>(fixture, { from: [later] });
    await fixture.world.runFor(3_000);
    fixture.cluster.addTopic("later", 1);
    fixture.write("later", 0, ["a"]);
    await fixture.until(() => fixture.committed().length === 1);
    pipeline.stop();
    expect(await fixture.world.run(pipeline.ended)).toBeNull();

    fixture.write("in", 0, ["b"]);
    const lost = start(fixture, {
      each: ({ value }, output) => output.send({ topic: "missing", value }),
      producer: { unknownTopicMs: 100 },
    });
    const error = await fixture.world.run(lost.ended);
    expect(error).toMatchObject({ code: "TRANSACTION_ABORTED", cause: { code: "UNKNOWN_TOPIC" } });
  });

  it("stops at once, also while no broker responds", async () => {
    const fixture = new TransactionFixture("newer");
    fixture.write("in", 0, numbers(100));
    const { clock } = fixture.cluster.client;
    const pipeline = start(fixture, { each: () => sleep(clock, 100) });
    await fixture.until(() => fixture.groups.committed("g", "in", 0) > 0);
    fixture.cluster.fault = () => ({ kind: "silence", carriedOut: false });
    const beganMs = clock.monotonicMs();
    pipeline.stop();
    expect(await fixture.world.run(pipeline.ended)).toBeNull();
    expect(clock.monotonicMs() - beganMs).toBeLessThan(25_000);
  });

  it("leaves a record to the next start if its handler does not end", async () => {
    const fixture = new TransactionFixture("newer");
    fixture.write("in", 0, ["a", "b"]);
    const hanging = start(fixture, {
      each: (record, output) => (record.value === "b" ? new Promise(() => {}) : copy(record, output)),
    });
    await fixture.until(() => fixture.committed().length === 1);
    hanging.stop();
    expect(await fixture.world.run(hanging.ended)).toBeNull();
    const next = start(fixture);
    await fixture.until(() => fixture.committed().length === 2);
    next.stop();
    await fixture.world.run(next.ended);
    expect(fixture.committed()).toEqual(["a", "b"]);
  });

  it("goes on after the group has removed it", async () => {
    const fixture = new TransactionFixture("newer", { groupProtocol: "consumer" });
    fixture.write("in", 0, numbers(40));
    const { clock } = fixture.cluster.client;
    const pipeline = start(fixture, {
      each: async (record, output) => {
        await sleep(clock, 20);
        copy(record, output);
      },
    });
    await fixture.until(() => fixture.committed().length > 5);
    for (const id of fixture.groups.members("g")) fixture.groups.expire("g", id);
    await fixture.until(() => fixture.committed().length >= 40);
    pipeline.stop();
    expect(await fixture.world.run(pipeline.ended)).toBeNull();
    expect(fixture.committed()).toEqual(numbers(40));
  });

  it("ends when another instance has its transactional id, unless the id was made for it", async () => {
    const fixture = new TransactionFixture("newer");
    const named = start(fixture, { transactionalId: "tx" });
    fixture.write("in", 0, ["a"]);
    await fixture.until(() => fixture.committed().length === 1);
    const other = fixture.producer();
    await fixture.world.run(other.initTransactions());
    fixture.write("in", 0, ["b"]);
    expect(await fixture.world.run(named.ended)).toMatchObject({ code: "PRODUCER_FENCED" });
    await fixture.world.run(other.close());

    const unnamed = start(fixture);
    await fixture.until(() => fixture.committed().length === 2);
    fixture.transactions.fencesLate = true;
    fixture.cluster.fault = ({ api }) => {
      if (api !== "EndTxn" || !fixture.transactions.fencesLate) return null;
      for (const id of fixture.transactions.ids.keys()) fixture.transactions.expire(id);
      fixture.transactions.fencesLate = false;
      return null;
    };
    fixture.write("in", 0, ["c"]);
    await fixture.until(() => fixture.committed().length === 3);
    unnamed.stop();
    expect(await fixture.world.run(unnamed.ended)).toBeNull();
    expect(fixture.committed()).toEqual(["a", "b", "c"]);
  });

  it("refuses results of a handler that has ended, and wrong options", async () => {
    const fixture = new TransactionFixture("newer");
    fixture.write("in", 0, ["a"]);
    let late: unknown = null;
    const pipeline = start(fixture, {
      each: (record, output) => {
        fixture.cluster.client.clock.after(10, () => {
          try {
            copy(record, output);
          } catch (error) {
            late = error;
          }
        });
      },
    });
    await fixture.until(() => late !== null);
    expect(late).toMatchObject({ code: "WRONG_TRANSACTION_STATE" });
    pipeline.stop();
    await fixture.world.run(pipeline.ended);

    const wrong: [Partial<PipelineOptions<RawTopic>>, RegExp][] = [
      [{ onError: retryTopics({ delaysMs: [1] }) }, /retryTopics, which only consumer.run supports/],
      [{ each: undefined as never }, /the option "eachRecord" must be given/],
      [{ commitIntervalMs: 20_000 }, /the first should be much less/],
      [{ consumer: { autoCommit: true } as never }, /consumer.autoCommit is true; pipeline sets it itself/],
      [{ commitInterval: 5 } as never, /did you mean "commitIntervalMs"/],
    ];
    for (const [options, text] of wrong)
      expect((await fixture.world.run(start(fixture, options as never).ended))?.message).toMatch(text);
  });
});

// ---- Random faults ----

const total = 300;
const partitions = 4;
const codes = [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.REQUEST_TIMED_OUT];

/** As if the session of a member had ended. */
function removeMember({ groups }: TransactionFixture, random: SeededRandom): void {
  const ids = groups.members("g");
  const id = ids[random.uint32() % Math.max(1, ids.length)];
  if (id !== undefined) groups.expire("g", id);
}

/** Several instances copy records, while members come and go, leaders move, and requests fail. */
async function copyWithFaults(seed: number): Promise<void> {
  const random = new SeededRandom(seed).fork("test");
  const groupProtocol = random.float() < 0.5 ? "classic" : "consumer";
  const protocol = random.float() < 0.5 ? "newer" : "older";
  const fixture = new TransactionFixture(protocol, { seed, partitions, groupProtocol });
  const { cluster, transactions } = fixture;
  const { clock } = cluster.client;
  transactions.markerDelayMs = random.uint32() % 30;
  transactions.fencesLate = random.float() < 0.3;
  for (let partition = 0; partition < partitions; partition++)
    fixture.write("in", partition, numbers(total / partitions, `${partition}/`));
  const faultRate = random.float() * 0.05;
  const memberFaultRate = random.float() < 0.5 ? 0 : random.float() * 0.01;
  let isCalm = false;
  cluster.fault = ({ api }) => {
    if (isCalm) return null;
    if (random.float() < 0.003) transactions.coordinator = 1 + (random.uint32() % 3);
    if (random.float() < 0.003)
      cluster.log("out", random.uint32() % partitions).moveTo(1 + (random.uint32() % 3));
    if (random.float() < 0.001) for (const id of transactions.ids.keys()) transactions.expire(id);
    if (random.float() < memberFaultRate) removeMember(fixture, random);
    const fault = random.float() < faultRate ? randomFault(random, codes, 500) : null;
    return fault?.kind === "code" && api !== "Produce" ? null : fault;
  };
  const assignors =
    groupProtocol === "consumer" ? null : [random.float() < 0.5 ? "cooperativeSticky" : "range"];
  const launch = (): Started =>
    start(fixture, {
      commitIntervalMs: random.uint32() % 200,
      transactionTimeoutMs: 2_000,
      onError: retry({ attempts: 50, backoffMs: 1 + (random.uint32() % 50) }),
      each: async (record: { value: string; partition: number }, output: PipelineOutput) => {
        if (random.float() < 0.3) await sleep(clock, random.uint32() % 60);
        copy(record, output);
        if (random.float() < 0.03) throw new Error("try again");
      },
      consumer: { requestTimeoutMs: 1_000, assignors },
      producer: { requestTimeoutMs: 1_000, maxBlockMs: 5_000, deliveryTimeoutMs: 3_000 },
    } as never);
  const running = [launch()];
  const ended: Started[] = [];
  const drive = async (): Promise<void> => {
    while (fixture.committed().length < total) {
      await sleep(clock, 100 + (random.uint32() % 2_000));
      if (running.length < 3 && random.float() < 0.5) running.push(launch());
      else if (running.length > 1 && random.float() < 0.3) {
        const [last] = running.splice(random.uint32() % running.length, 1);
        last!.stop();
        ended.push(last!);
      }
      if (clock.monotonicMs() > 120_000) isCalm = true;
    }
    isCalm = true;
    for (const one of running) one.stop();
    for (const one of [...running, ...ended]) expect(await one.ended).toBeNull();
  };
  await fixture.world.run(drive(), { withinMs: 900_000 });
  const expected = Array.from({ length: partitions }, (_, partition) =>
    numbers(total / partitions, `${partition}/`),
  );
  expect(fixture.committed()).toEqual(expected.flat());
}

describe("pipelines of one group", () => {
  it("write each result exactly once and in order", async () => {
    const seeds = fc.integer({ min: 1, max: 1_000_000 });
    await fc.assert(fc.asyncProperty(seeds, copyWithFaults), {
      numRuns: Number(process.env.CLIENT_RUNS ?? 25),
      endOnFailure: true,
    });
  }, 120_000);
});
