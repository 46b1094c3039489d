// test: what an application does when the broker refuses its output topics or its timeouts.

import { describe, expect, it } from "vitest";
import { Streams } from "../../../streams/index.ts";
import { untilEqual } from "../../support/until.ts";
import { guarantees, Stage } from "./runtime-fixture.ts";

describe.concurrent("an output topic that is deleted after it was written", { timeout: 60_000 }, () => {
  it.for(guarantees)("sends its records to onError if a function chose it, %s", async (guarantee) => {
    await using stage = await Stage.open();
    const input = await stage.topic("in");
    const routes = { a: await stage.topic("a"), b: await stage.topic("b") };
    const app = new Streams("app");
    app.stream(input).to((value) => (value === "a" ? routes.a : routes.b));
    await stage.start(app, { guarantee });
    await stage.send(input, "a");
    await stage.untilCommitted(app, input, 1);
    await stage.admin.deleteTopics(["a"]);
    await stage.send(input, "a", "b");
    await stage.untilCommitted(app, input, 3);
    await stage.untilValues("in-dlq", ["a"]);
    await untilEqual(async () => (await stage.values("b")).includes("b"), true);
  });

  it("ends the application if the topology names it", async () => {
    await using stage = await Stage.open();
    const input = await stage.topic("in");
    const chosen = await stage.topic("chosen");
    const app = new Streams("app");
    app.stream(input).to(() => chosen);
    app.stream(input).to(await stage.topic("named"));
    const { running } = await stage.start(app);
    await stage.send(input, "a");
    await stage.untilCommitted(app, input, 1);
    await stage.admin.deleteTopics(["named"]);
    await stage.send(input, "b");
    await expect(running.ended).rejects.toMatchObject({ code: "UNKNOWN_TOPIC" });
  });
});

describe("a timeout that the broker refuses", { timeout: 40_000 }, () => {
  it.for([
    [{ sessionTimeoutMs: 80_000_000 }, /^sessionTimeoutMs is 80000000.*group.max.session.timeout.ms/],
    [
      { guarantee: "exactlyOnce", transactionTimeoutMs: 80_000_000 },
      /^transactionTimeoutMs is 80000000.*transaction.max.timeout.ms/,
    ],
  ] as const)("is an invalid option: %j", async ([options, text]) => {
    await using stage = await Stage.open();
    const app = new Streams("app");
    app.stream(await stage.topic("in")).forEach(() => {});
    const ended = stage.start(app, options).then(({ running }) => running.ended);
    await expect(ended).rejects.toMatchObject({
      code: "INVALID_OPTION",
      message: expect.stringMatching(text),
    });
  });
});

describe.concurrent("a timestamp that a topic refuses", { timeout: 60_000 }, () => {
  const hourMs = 3_600_000;

  it.for([
    ["ahead of the clock", 2 * hourMs, {}],
    ["too old", -2 * hourMs, { "message.timestamp.before.max.ms": String(hourMs) }],
    ["beyond aheadMaxMs", 48 * hourMs, {}],
  ] as const)("fails only its own record: %s", async ([, shiftMs, configs]) => {
    await using stage = await Stage.open();
    const input = await stage.topic("in");
    const app = new Streams("app");
    app
      .stream(input)
      .process("shift", {
        open:
          ({ forward }) =>
          (value, key, { timestamp }) =>
            forward(key, value, { timestamp: timestamp + (value === "odd" ? shiftMs : 0) }),
      })
      .to(await stage.topic("out", configs));
    await stage.start(app, { aheadMaxMs: 24 * hourMs });
    await stage.send(input, "odd", "plain");
    await stage.untilValues("in-dlq", ["odd"]);
    await stage.untilValues("out", ["plain"]);
  });

  it("is accepted by internal topics up to aheadMaxMs", async () => {
    await using stage = await Stage.open();
    const input = await stage.topic("in");
    const app = new Streams("app");
    const counts = app
      .stream(input, { time: () => Date.now() + 2 * hourMs })
      .groupBy("all", () => "all")
      .count("counts");
    const { running } = await stage.start(app, { aheadMaxMs: 24 * hourMs });
    await stage.send(input, "a");
    await untilEqual(() => running.find(counts, "all"), 1);
    await running.close();
    await running.ended;
  });
});
