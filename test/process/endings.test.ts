// test: `ottla dev` and the demo end at signals, also through npx, and with their parent or their brokers.
// They leave no broker and no temporary folder behind.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { isProcessAlive } from "../../tools/cli/launch/broker-process.ts";
import { readCluster } from "../../tools/cli/launch/cluster-folder.ts";
import { until } from "../support/until.ts";
import { temporaryFolder } from "./running-cluster.ts";

const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));

class Launched implements Disposable {
  readonly child: ChildProcess;
  readonly ended: Promise<[number | null, NodeJS.Signals | null]>;
  /** The parent of its temporary folders. */
  readonly temporary: string;
  text = "";
  #pids: readonly number[] = [];

  constructor(folder: string, command: string, args: readonly string[]) {
    this.temporary = join(folder, "temporary");
    mkdirSync(this.temporary, { recursive: true });
    const env = { ...process.env, TMPDIR: this.temporary, npm_config_offline: "true" };
    this.child = spawn(command, args, { cwd: folder, env, stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [this.child.stdout!, this.child.stderr!])
      stream.setEncoding("utf8").on("data", (text: string) => (this.text += text));
    this.ended = once(this.child, "exit") as Promise<[number | null, NodeJS.Signals | null]>;
  }

  get folders(): string[] {
    return readdirSync(this.temporary).filter((name) => name.startsWith("ottla-"));
  }

  async prints(text: string): Promise<void> {
    await until(
      `it prints "${text}"`,
      async () => {
        if (this.text.includes(text)) return true;
        throw new Error(this.text);
      },
      { retriesErrors: true },
    );
  }

  /** The pids of the launcher and of its brokers. */
  processes(): readonly number[] {
    const { launcherPid, brokers } = readCluster(join(this.temporary, this.folders[0]!));
    this.#pids = [launcherPid, ...brokers.map(({ pid }) => pid)];
    return this.#pids;
  }

  async leavesNothing(processes: readonly number[]): Promise<void> {
    await until("all have ended", async () => !processes.some(isProcessAlive), { retriesErrors: true });
    expect(this.folders).toEqual([]);
  }

  [Symbol.dispose](): void {
    this.child.kill("SIGTERM");
    // If the test failed, some may still run.
    for (const pid of this.#pids.filter(isProcessAlive)) process.kill(pid, "SIGKILL");
  }
}

async function devArgs(...more: string[]): Promise<string[]> {
  return ["dev", "--no-console", "--port", String(await freeFirstPort("127.0.0.1", 1)), ...more];
}

describe("ottla dev", () => {
  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    it(`ends when the npx that runs it gets ${signal}`, { timeout: 120_000 }, async () => {
      using folder = temporaryFolder("ottla-ends-");
      const commands = join(folder.path, "node_modules/.bin");
      mkdirSync(commands, { recursive: true });
      symlinkSync(launcher, join(commands, "ottla"));
      writeFileSync(join(folder.path, "package.json"), "{}");
      using npx = new Launched(folder.path, "npx", ["ottla", ...(await devArgs("--brokers", "1"))]);
      await npx.prints("ready bootstrap=");
      const processes = npx.processes();
      npx.child.kill(signal);
      await npx.ended;
      await npx.leavesNothing(processes);
    });
  }

  it("ends in order when its terminal is closed", { timeout: 120_000 }, async () => {
    using folder = temporaryFolder("ottla-ends-");
    using dev = new Launched(folder.path, process.execPath, [launcher, ...(await devArgs("--brokers", "1"))]);
    await dev.prints("ready bootstrap=");
    const processes = dev.processes();
    // From here on its output is closed.
    dev.child.stdout!.destroy();
    dev.child.stderr!.destroy();
    dev.child.kill("SIGHUP");
    expect(await dev.ended).toEqual([0, null]);
    await dev.leavesNothing(processes);
  });

  it("ends when its brokers have ended", { timeout: 120_000 }, async () => {
    using folder = temporaryFolder("ottla-ends-");
    using dev = new Launched(folder.path, process.execPath, [launcher, ...(await devArgs("--brokers", "1"))]);
    await dev.prints("ready bootstrap=");
    const processes = dev.processes();
    process.kill(processes[1]!, "SIGKILL");
    expect(await dev.ended).toEqual([1, null]);
    expect(dev.text).toContain("ottla: all brokers have exited");
    await dev.leavesNothing(processes);
  });

  it("leaves nothing behind when the start fails", { timeout: 120_000 }, async () => {
    using folder = temporaryFolder("ottla-ends-");
    const args = await devArgs("--brokers", "1", "--set", "num.partitions=many");
    using dev = new Launched(folder.path, process.execPath, [launcher, ...args]);
    expect(await dev.ended).toEqual([1, null]);
    expect(dev.text).toContain("num.partitions");
    expect(dev.folders).toEqual([]);
  });

  it("starts as many brokers as its folder has", { timeout: 120_000 }, async () => {
    using folder = temporaryFolder("ottla-ends-");
    const data = join(folder.path, "data");
    for (const more of [["--brokers", "1"], []]) {
      const args = [launcher, ...(await devArgs("--data", data, ...more))];
      using dev = new Launched(folder.path, process.execPath, args);
      await dev.prints("ready bootstrap=");
      expect(readCluster(data).brokers).toHaveLength(1);
      dev.child.kill("SIGTERM");
      expect(await dev.ended).toEqual([0, null]);
    }
    expect(existsSync(data)).toBe(true);
  });
});

describe("ottla demo", () => {
  it("leaves nothing behind after Ctrl-C", { timeout: 120_000 }, async () => {
    using folder = temporaryFolder("ottla-ends-");
    using demo = new Launched(folder.path, process.execPath, [launcher, "demo"]);
    await demo.prints("ready in ");
    const processes = demo.processes();
    demo.child.kill("SIGINT");
    expect(await demo.ended).toEqual([1, null]);
    await demo.leavesNothing(processes);
  });
});
