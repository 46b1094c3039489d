// test: `ottla failover` on a temporary cluster, and on one of `ottla dev`: the report has every phase, no
// acknowledged record is lost, and nothing is left behind.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import type { FailoverReport } from "../../tools/cli/failover/report.ts";
import { notReady } from "../../tools/cli/launch/broker-process.ts";
import { failoverPhases, type PhaseName } from "../../tools/operations/timeline/phases.ts";
import { until } from "../support/until.ts";
import { runCommand } from "./command.ts";
import { runCluster, temporaryFolder } from "./running-cluster.ts";

const program = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));
const run = promisify(execFile);
const sessionMs = 1_500;

async function failover(...args: string[]): Promise<FailoverReport> {
  const { stdout } = await run(process.execPath, [program, "failover", "--rounds", "1", "--json", ...args]);
  return JSON.parse(stdout) as FailoverReport;
}

const leftovers = (): string[] => readdirSync(tmpdir()).filter((name) => name.startsWith("ottla-failover-"));

function check(report: FailoverReport, topics: number): void {
  expect(report.held).toBe(true);
  // One more is that of the application.
  expect(report.verdicts).toHaveLength(topics + 1);
  for (const { acknowledged, read, missing, duplicated } of report.verdicts) {
    expect(acknowledged).toBeGreaterThan(100);
    expect(read).toBeGreaterThanOrEqual(acknowledged);
    expect([missing, duplicated]).toEqual([[], []]);
  }
  const [round] = report.rounds;
  expect(round!.delay).toMatchObject({ undelivered: 0, medianMs: expect.any(Number) });
  const known = failoverPhases.filter((name: PhaseName) => round!.phases[name] !== null);
  expect(known).toEqual(failoverPhases);
}

describe("ottla failover", () => {
  it("kills a leader, draws the failover, and leaves nothing behind", { timeout: 120_000 }, async () => {
    using folder = temporaryFolder("ottla-picture-");
    const svg = join(folder.path, "failover.svg");
    const before = leftovers();
    const report = await failover("--kill", "leader", "--rate", "200", "--svg", svg);
    check(report, 2);
    expect(report.rounds[0]).toMatchObject({ strike: "kill", wasLeader: true, wasController: false });
    expect(report.rounds[0]!.phases.elect).toBe(0);
    expect(readFileSync(svg, "utf8")).toContain("<title>kill -9 of the leader, 1 round</title>");
    expect(leftovers()).toEqual(before);
  });

  it("kills the controller, and another one is elected", { timeout: 120_000 }, async () => {
    const report = await failover("--kill", "controller");
    check(report, 1);
    const { marks, wasController } = report.rounds[0]!;
    expect(wasController).toBe(true);
    expect(marks.elected!).toBeGreaterThanOrEqual(marks.candidate!);
  });

  for (const how of ["pause", "isolate"]) {
    it(`${how}s a leader, whose session ends without a closed connection`, { timeout: 120_000 }, async () => {
      const report = await failover("--kill", "leader", `--${how}`);
      check(report, 1);
      const { phases, gapMs } = report.rounds[0]!;
      // The last heartbeat may be up to one interval older than the fault.
      expect(phases.notice!).toBeGreaterThan(sessionMs - 400);
      expect(gapMs).toBeGreaterThan(sessionMs - 400);
      expect(report.rounds[0]!.delay!.longestMs).toBeGreaterThan(sessionMs - 400);
    });
  }

  it("works on the brokers of `ottla dev`, which restarts them", { timeout: 120_000 }, async () => {
    using folder = temporaryFolder("ottla-dev-");
    const port = String(await freeFirstPort("127.0.0.1", 3));
    const args = ["dev", "--data", folder.path, "--port", port, "--no-console"];
    const dev = spawn(process.execPath, [program, ...args], { stdio: ["ignore", "pipe", "ignore"] });
    try {
      await once(dev.stdout, "data");
      check(await failover("--kill", "2", "--data", folder.path), 1);
      check(await failover("--kill", "1", "--pause", "--data", folder.path), 1);
      const refused = await failover("--kill", "1", "--isolate", "--data", folder.path).catch(
        (error) => error,
      );
      expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining("--isolate needs")]);
    } finally {
      dev.kill("SIGTERM");
      await once(dev, "exit");
    }
    expect(existsSync(join(folder.path, "cluster.json"))).toBe(true);
  });

  it("restores the broker, reports the finished rounds and leaves no topic when interrupted", {
    timeout: 180_000,
  }, async () => {
    await using running = await runCluster({ brokers: 3 });
    const { cluster, admin } = running;
    await using command = runCommand([
      ...["failover", "--kill", "2", "--rounds", "100", "--data", cluster.folder.path],
    ]);
    await until("one round is done", async () => command.output().includes("\nround 1: "), {
      retriesErrors: true,
    });
    await until("broker 2 is killed again", async () => !cluster.running.has(2), { retriesErrors: true });
    process.kill(command.pid, "SIGINT");
    const { code, out, err } = await command.ended;
    expect(err).toContain("\nstopping, restoring broker 2\n");
    expect([code, out]).toEqual([130, expect.stringMatching(/^whole gap of the writer +1 /m)]);
    expect(out).toMatch(/ 0 missing, 0 twice, 0 out of order, 0 never sent$/m);
    expect(await notReady(cluster.broker(2).http)).toBeNull();
    expect(await admin.listTopics()).toEqual([]);
  });

  it("leaves nothing of a temporary cluster when it must end at once", { timeout: 120_000 }, async () => {
    const before = leftovers();
    await using command = runCommand(["failover", "--kill", "leader", "--rounds", "100"]);
    await until("its folder is there", async () => leftovers().length > before.length, {
      retriesErrors: true,
    });
    process.kill(command.pid, "SIGINT");
    await until("it says that it is stopping", async () => command.output().includes("stopping\n"), {
      retriesErrors: true,
    });
    // Signals in quick succession count as one key press. A signal that arrives while the process is
    // exiting may end it directly; shells give both the same exit code.
    let hasEnded = false;
    void command.ended.then(() => (hasEnded = true));
    await until(
      "it has ended",
      async () => {
        if (!hasEnded) process.kill(command.pid, "SIGINT");
        return hasEnded;
      },
      { retriesErrors: true },
    );
    expect((await command.ended).code).toBe(130);
    expect(leftovers()).toEqual(before);
  });

  it("explains wrong options", async () => {
    const refusal = async (...args: string[]): Promise<[number, string]> => {
      const { code, stderr } = await failover(...args).catch((error) => error);
      return [code, stderr];
    };
    expect(await refusal("--kill", "boss")).toEqual([2, expect.stringContaining('--kill is "boss"')]);
    expect(await refusal("--kill", "leader", "--pause", "--stop")).toEqual([
      2,
      expect.stringContaining("--pause and --stop cannot be combined"),
    ]);
    expect(await refusal("--kill", "leader", "--data", "/nowhere")).toEqual([
      2,
      expect.stringContaining("/nowhere has no cluster.json"),
    ]);
    expect(await refusal("--kill", "leader", "--svg", "/nowhere/failover.svg")).toEqual([
      2,
      expect.stringContaining("--svg /nowhere/failover.svg cannot be written"),
    ]);
  });
});
