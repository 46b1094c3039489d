// test: which input records an application reads, and how it reports those that it drops.
import { describe, expect, it, vi } from "vitest";
import { Streams, tumbling } from "../../../streams/index.ts";
import { readStreamsOptions } from "../../../streams/runtime/run-options.ts";
import { patience, Stage } from "./runtime-fixture.ts";

describe("transactions of other producers", { timeout: 40_000 }, () => {
  it.for([
    [{}, ["aborted", "kept"]],
    [{ isolation: "readCommitted" }, ["kept"]],
  ] as const)("are read under atLeastOnce with %j as %j", async ([options, expected]) => {
    await using stage = await Stage.open();
    const input = await stage.topic("in");
    const output = await stage.topic("out");
    const open = stage.cluster.producer({ transactionalId: "other" }).beginTransaction();
    await open.send({ topic: input, key: "k", value: "aborted" });
    await open.abort();
    await stage.send(input, "kept");
    const app = new Streams("app");
    app.stream(input).to(output);
    await stage.start(app, options);
    await stage.untilValues("out", expected);
  });

  it("cannot be read uncommitted under exactlyOnce", () => {
    const options = {
      bootstrap: "localhost:9092",
      guarantee: "exactlyOnce",
      isolation: "readUncommitted",
    } as const;
    expect(() => readStreamsOptions("run", options)).toThrow('isolation should be "readCommitted"');
  });
});

describe('offsetReset: "latest"', { timeout: 40_000 }, () => {
  it("warns about tables that do not override it", async () => {
    await using stage = await Stage.open();
    const compacted = { "cleanup.policy": "compact" };
    const app = new Streams("app");
    app.table(await stage.topic("skipped", compacted));
    app.table(await stage.topic("whole", compacted), { offsetReset: "earliest" });
    const { warnings } = await stage.start(app, { offsetReset: "latest" });
    expect(warnings).toMatchObject([
      { message: expect.stringMatching(/table skipped.*offsetReset: "earliest"/) },
    ]);
  });

  it("skips no record of a repartition topic", async () => {
    await using stage = await Stage.open();
    const input = await stage.topic("in");
    const output = await stage.topic("out");
    const define = (): Streams => {
      const app = new Streams("app");
      app.stream(input).repartition("keys").to(output);
      return app;
    };
    // Stands for an upstream task that has written before the downstream task's first commit.
    const first = await stage.start(define(), { offsetReset: "latest" });
    await first.running.ready();
    await first.running.close();
    await stage.admin.deleteGroups(["app"]);
    await stage.admin.deleteTopics(["app-ottla-positions-changelog"]);
    await stage.producer.send({ topic: "app-keys-repartition", key: "k", value: "repartitioned" });
    await stage.send(input, "old");
    await stage.start(define(), { offsetReset: "latest" });
    await stage.untilValues("out", ["repartitioned"]);
  });
});

describe("dropped records", { timeout: 40_000 }, () => {
  it("are logged once at first and then in sum, and stay counted when their task moves", async () => {
    await using stage = await Stage.open();
    const input = await stage.topic("in", {}, 2);
    const define = (): Streams => {
      const app = new Streams("app");
      app
        .stream(input)
        .groupByKey()
        .window(tumbling({ sizeMs: 10, graceMs: 0 }))
        .count("counts");
      return app;
    };
    for (const partition of [0, 1])
      for (const timestamp of [1_000, 1, 2, 3])
        await stage.producer.send({ topic: input, partition, key: "k", value: "", timestamp });
    const app = define();
    const { running, warnings } = await stage.start(app, { sessionTimeoutMs: 3_000 });
    await stage.untilCommitted(app, input, 8);
    const logged = (): unknown[] => warnings.filter(({ reason }) => reason === "late");
    const message = expect.stringContaining("graceMs");
    expect(logged()).toMatchObject([{ operator: expect.stringContaining("counts"), count: 1, message }]);

    await stage.start(define(), { sessionTimeoutMs: 3_000 });
    await vi.waitFor(() => expect(running.tasks()).toHaveLength(1), patience);
    expect(running.dropped()).toMatchObject([{ reason: "late", count: 6 }]);
    await running.close();
    expect(logged()).toMatchObject([{ count: 1 }, { count: 5 }]);
  });
});
