// test: `ottla chaos` and `ottla failover` slow down real brokers and kill a real consumer, and no broker
// stays slow or stopped when the command dies.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { Producer } from "../../client/index.ts";
import { signalSteps } from "../../tools/cli/failover/helm-run.ts";
import type { ConsumerRound, FailoverReport, SlowRound } from "../../tools/cli/failover/report.ts";
import { describeProcess } from "../../tools/cli/launch/broker-process.ts";
import { findBroker } from "../../tools/cli/launch/cluster-folder.ts";
import { ottla, ottlaJson, runCommand } from "./command.ts";
import { runCluster, temporaryFolder } from "./running-cluster.ts";

const pollOptions = { timeout: 90_000, interval: 10 };

describe("slow brokers and killed consumers", { timeout: 300_000 }, () => {
  it("ottla chaos slows a broker and its disk, until that is undone or the broker ends", async () => {
    await using running = await runCluster({ brokers: 1 });
    const { cluster, admin } = running;
    const chaos = (...args: string[]) => ottla(["chaos", ...args, "1", "--data", cluster.folder.path]);
    await admin.createTopics([{ name: "orders", partitions: 1 }]);
    await using producer = new Producer(cluster.connection);
    const sendMs = async (): Promise<number> => {
      const beganMs = performance.now();
      await producer.send({ topic: "orders", value: "a hat" });
      return performance.now() - beganMs;
    };
    for (const fault of [["slow"], ["slow-disk", "--sync-delay-ms", "900"]]) {
      expect((await chaos(...fault)).code).toBe(0);
      await expect.poll(sendMs, pollOptions).toBeGreaterThan(850);
      expect((await chaos("restore-speed")).out).toContain("restored to full speed");
      await expect.poll(sendMs, pollOptions).toBeLessThan(850);
    }
    await Promise.all([chaos("slow"), chaos("slow-disk")]);
    expect(findBroker(cluster.folder.path, 1).slowness).toEqual({ isSlow: true, syncDelayMs: 200 });
    await cluster.kill(1);
    expect(await chaos("slow")).toMatchObject({ code: 1, err: expect.stringContaining("is not running") });
    expect(findBroker(cluster.folder.path, 1).slowness).toBeUndefined();
  });

  it("ottla failover measures a slow disk, and draws the delays", async () => {
    using folder = temporaryFolder("ottla-picture-");
    const svg = join(folder.path, "slow.svg");
    const report = await ottlaJson<FailoverReport<SlowRound>>([
      "failover",
      "--kill",
      "controller",
      "--slow-disk",
      "--svg",
      svg,
    ]);
    expect(report).toMatchObject({ held: true, rounds: [{ strike: "slow-disk", wasController: true }] });
    expect(report.rounds[0]!.setAsideMs).toBeGreaterThan(0);
    expect(report.rounds[0]!.delay.longestMs).toBeGreaterThan(200);
    expect(readFileSync(svg, "utf8")).toMatch(/slow disk of the controller, 1 round.*<title>longest \d/s);
  });

  it("ottla failover kills a consumer, and leaves no slow broker when it is killed itself", async () => {
    await using running = await runCluster({ brokers: 3 });
    const { cluster, admin } = running;
    const failover = ["failover", "--data", cluster.folder.path, "--rounds", "1", "--kill"];
    const report = await ottlaJson<FailoverReport<ConsumerRound>>([...failover, "consumer"]);
    expect(report).toMatchObject({ held: true, rounds: [{ delay: { undelivered: 0 } }] });
    const { delay, consumerPid } = report.rounds[0]!;
    expect(delay.longestMs).toBeGreaterThan(delay.calmMs);
    expect(describeProcess(consumerPid)).toBeNull();
    expect([await admin.listTopics(), await admin.listGroups()]).toEqual([[], []]);

    await using command = runCommand([...failover, "2", "--slow"]);
    await expect.poll(() => cluster.broker(2).slowness?.isSlow, pollOptions).toBe(true);
    process.kill(command.pid, "SIGKILL");
    await expect.poll(() => cluster.broker(2).slowness, pollOptions).toBeUndefined();
  });

  it("the script for a pod stops a process in turns, and leaves it running when its input ends", async () => {
    using node = spawn("sleep", ["300"]);
    using shell = spawn("sh", ["-c", `signal=SLOW pids=${node.pid}${signalSteps}`]);
    const isPaused = () => describeProcess(node.pid!)?.isPaused;
    for (const expected of [true, false, true]) await expect.poll(isPaused, pollOptions).toBe(expected);
    shell.stdin.end();
    await once(shell, "close");
    expect(isPaused()).toBe(false);
  });

  it.each([
    ["leader --slow-disk --compose missing.yaml", "use --slow for containers and pods"],
    ["leader --slow --slow-disk", "cannot be combined"],
    ["leader --sync-delay-ms 50", "requires --slow-disk"],
    ["consumer --pause", "--pause applies only to brokers"],
    ["follower --slow", "use --kill leader"],
  ])("ottla failover refuses --kill %s", async (args, text) => {
    expect(await ottla(["failover", "--kill", ...args.split(" ")])).toMatchObject({
      code: 2,
      err: expect.stringContaining(text),
    });
  });
});
