// test: what the commands report about a cluster of three brokers while one after another is killed.

import { describe, expect, it } from "vitest";
import { until } from "../support/until.ts";
import { ottla } from "./command.ts";
import { createTopic, runCluster } from "./running-cluster.ts";

/** What a command says first if it has to wait. */
const slowReport = /(?:warning: .*\n)+this command keeps trying.*\n/;

describe("commands on a cluster that loses its brokers", () => {
  it("name the missing brokers, and say when there is no active controller", {
    timeout: 180_000,
  }, async () => {
    await using running = await runCluster({ brokers: 3 });
    const { cluster, admin } = running;
    const at = ["--bootstrap", cluster.bootstrap];
    await createTopic(admin, "flights", 2, 3);
    const status = () => ottla(["cluster", "status", ...at]);
    const healthy = await status();
    expect(healthy).toMatchObject({ code: 0, err: "" });
    expect(healthy.out).toMatch(/, controller [123]\n/);
    expect(healthy.out).toContain("2 partitions, 0 under-replicated, 0 without a leader\n");

    await cluster.kill(1);
    await until("broker 1 is fenced", async () => (await admin.describeCluster()).brokers.length === 2, {
      retriesErrors: true,
    });
    const { kafka } = cluster.broker(1);
    const missing = `broker 1 (${kafka}) does not answer: nothing listens there (ECONNREFUSED)`;
    expect(await status()).toMatchObject({ code: 1, err: expect.stringContaining(`ottla: ${missing}\n`) });
    const reachable = await ottla(["cluster", "status", "--reachable", ...at]);
    expect(reachable).toMatchObject({ code: 0, err: "" });
    const settings = await ottla(["config", "describe", "--broker", "1", ...at]);
    expect(settings).toMatchObject({ code: 1, err: `ottla: ${missing}\n` });

    await cluster.kill(2);
    const refused = {
      code: 1,
      out: "",
      err: expect.stringMatching(`^(?:${slowReport.source})?ottla: no controller is active: [^]* broker 2 `),
    };
    let lost = healthy;
    // The controller steps down once it has not heard from the others for a while.
    await until(
      "broker 3 has stepped down",
      async () => {
        lost = await status();
        return lost.out.includes(", no controller\n");
      },
      { retriesErrors: true },
    );
    expect(lost).toMatchObject({ ...refused, out: expect.stringContaining(", no controller\n") });
    for (const command of [
      ["cluster", "quorum"],
      ["topic", "create", "more"],
      ["produce", "flights"],
    ])
      expect(await ottla([...command, ...at]), command.join(" ")).toMatchObject(refused);
    // Any running broker knows the topics.
    const list = () => ottla(["topic", "list", "--names", ...at]);
    expect(await list()).toEqual({ code: 0, out: "flights\n", err: "" });

    // A broker that has just started does not: an empty list would be wrong.
    await cluster.kill(3);
    cluster.startBroker(3);
    await until(
      "broker 3 listens",
      async () => {
        lost = await list();
        return !lost.err.includes("ECONNREFUSED");
      },
      { retriesErrors: true },
    );
    const text = expect.stringMatching(/^ottla: no controller is active/);
    expect(lost).toMatchObject({ code: 1, out: "", err: text });
  });
});
