// test: partition counts, topic patterns and the topology hash, without a cluster.
import { describe, expect, it } from "vitest";
import { deadLetter, int64, json, string, topic } from "../../client/index.ts";
import { Streams, StreamsDriver, store, tumbling } from "../index.ts";
import { describeOperators } from "./picture.ts";
import { matchPatterns, planFor } from "./plan.ts";

const codecs = { key: string(), value: json<number>() };
const narrow = topic("narrow", codecs);
const wide = topic("wide", codecs);
const out = topic("out", codecs);
const counts = new Map(Object.entries({ narrow: 2, wide: 4, out: 1 }));
const add = (one: number, other: number): number => one + other;

function define(build: (app: Streams) => unknown): Streams {
  const app = new Streams("app");
  build(app);
  return app;
}

function partitionsOf(app: Streams): Record<string, number> {
  return Object.fromEntries(
    planFor(app, counts).internalTopics.map(({ name, partitions }) => [name, partitions]),
  );
}

describe("co-partitioning", () => {
  const seen = store("seen", { key: string(), value: int64() });
  const mismatches: Record<string, (app: Streams) => unknown> = {
    "merge, then groupByKey": (app) => app.stream(narrow).merge(app.stream(wide)).groupByKey().count("n"),
    "several topics, then toTable": (app) => app.stream([narrow, wide]).toTable("latest"),
    "a pattern, then groupByKey": (app) =>
      app
        .stream({ pattern: /narrow|wide/, ...codecs })
        .groupByKey()
        .count("n"),
    "a shared store": (app) =>
      [narrow, wide].map((each) =>
        app.stream(each).process(each.name, { stores: { seen }, open: () => () => {} }),
      ),
  };

  it("refuses a join of topics with unequal partition counts", () => {
    const app = define((each) => each.stream(narrow).join(each.table(wide), add));
    expect(() => partitionsOf(app)).toThrow(/equal numbers of partitions.*narrow has 2/);
  });

  it.each(Object.keys(mismatches))("warns about unequal partition counts: %s", (name) => {
    const { warnings } = planFor(define(mismatches[name]!), counts);
    expect(warnings).toEqual([expect.stringMatching(/narrow has 2.*any key that occurs in more than one/)]);
  });

  it("accepts them without state, or behind a repartition", () => {
    const app = define((each) => each.stream([narrow, wide]).repartition("keys").groupByKey().count("n"));
    expect(partitionsOf(app)).toEqual({ "app-keys-repartition": 4, "app-n-changelog": 4 });
  });

  it("sizes a repartition topic like the table that it is joined with, not like its sub-topology", () => {
    const app = define((each) => {
      const moved = each.stream(out).repartition("keys", { partitions: 8 });
      moved.join(each.table(narrow), add).merge(each.stream(wide));
    });
    expect(partitionsOf(app)["app-keys-repartition"]).toBe(2);
    expect(planFor(app, counts).warnings).toEqual([expect.stringContaining("instead of the requested 8")]);
  });

  it("sizes each topic of a foreign-key join like the table that reads it", () => {
    const app = define((each) => {
      const right = each.table(narrow);
      const joined = each
        .table(wide)
        .join(right, { name: "fk", foreignKey: (value) => String(value), join: add });
      joined.toStream().merge(right.toStream());
    });
    expect(partitionsOf(app)).toMatchObject({
      "app-fk-subscriptions-repartition": 2,
      "app-fk-answers-repartition": 4,
    });
  });
});

describe("sources", () => {
  it("a pattern leaves out output, late-record, internal and dead-letter topics", () => {
    const app = define((each) => {
      const all = each.stream({ pattern: /./, ...codecs });
      all.to(out);
      all
        .groupByKey()
        .window(tumbling({ sizeMs: 1, graceMs: 0 }), { lateTo: topic("late", codecs) })
        .count("n");
    });
    const own = [
      "out",
      "late",
      "app-n-changelog",
      "app-ottla-manifest",
      "in-dlq",
      "in.failed",
      "in-retry-1",
      "__consumer_offsets",
    ];
    const policy = deadLetter({ topic: (name) => `${name}.failed` });
    expect([...matchPatterns(app, ["in", ...own], policy).values()]).toEqual([["in"]]);
    expect([...matchPatterns(app, ["jobs-retry-1"], policy).values()]).toEqual([["jobs-retry-1"]]);
  });

  it("refuses overlapping sources", () => {
    const pattern = { pattern: /^wi/ };
    expect(() => define((app) => [app.stream(pattern), app.table(wide)])).toThrow("also matches the pattern");
    expect(() => define((app) => [app.stream(wide), app.stream(pattern)])).toThrow(
      "also matches the pattern",
    );
    const both = define((app) => [app.stream(pattern), app.stream({ pattern: /de$/ })]);
    expect(() => planFor(both, counts)).toThrow("wide matches both /^wi/ and /de$/");
  });

  it("the driver pipes to any topic that matches", () => {
    const app = define((each) =>
      each
        .stream({ pattern: /^(wide|narrow)$/, ...codecs })
        .mapValues((value) => value + 1)
        .to(out),
    );
    const driver = new StreamsDriver(app);
    for (const each of [wide, narrow, wide]) driver.pipe(each, { key: each.name, value: 1 });
    expect(driver.read(out).map(({ key, value }) => `${key} ${value}`)).toEqual([
      "wide 2",
      "narrow 2",
      "wide 2",
    ]);
    expect(() => driver.pipe(topic("other", codecs), { key: "a", value: 1 })).toThrow("does not read");
  });

  it("accepts two definitions of a topic with equivalent codecs", () => {
    const app = new Streams("app");
    for (const _ of [1, 2]) app.stream(topic("t", { key: string(), value: json() }));
    expect(app.graph.topology.operators).toHaveLength(1);
    expect(() => app.stream(topic("t", { key: int64(), value: json() }))).toThrow("different codecs");
  });
});

describe("the topology hash", () => {
  it("is that of the first release, so that a rolling upgrade shares the work", () => {
    const app = define((each) => {
      const table = each.table(narrow);
      const stream = each.stream(wide).filter((value) => value > 0);
      stream
        .join(table, add)
        .groupBy("keys", (value) => value)
        .window(tumbling({ sizeMs: 1, graceMs: 0 }))
        .count("n");
      stream
        .leftJoin(each.stream(out), {
          name: "pairs",
          beforeMs: 1,
          afterMs: 1,
          graceMs: 0,
          join: (value) => value,
        })
        .to(out);
      table.join(table, { name: "fk", foreignKey: (value) => String(value), join: add }).to(out);
    });
    expect(describeOperators(app).hash).toBe("234149c4");
    expect(app.describe()).toContain("sub-topology 1");
  });
});
