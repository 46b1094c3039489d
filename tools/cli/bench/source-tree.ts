// The versions of Ottla that `ottla bench work` compares, and their clusters. A cluster is started
// with that version's own `ottla dev`, because an older broker cannot read a folder that this one formatted.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, symlinkSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { freeFirstPort } from "../../../base/real/free-ports.ts";
import { scratchFolder } from "../../bench/child.ts";
import type { BenchConnection } from "../../bench/systems/bench-cluster.ts";
import { Counters, probeEnvironment } from "../../bench/work/counters.ts";
import { pollUntil } from "../../operations/canary/failover.ts";
import { launcher, notReady } from "../launch/broker-process.ts";
import { readCluster } from "../launch/cluster-folder.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";

const run = promisify(execFile);
const root = dirname(dirname(launcher));
const readyMs = 120_000;

export interface SourceTree {
  name: string;
  launcher: string;
  /** What its `ottla dev` needs to start only brokers. */
  devFlags: readonly string[];
}

export function thisTree(): SourceTree {
  return { name: "this tree", launcher, devFlags: ["--no-console"] };
}

/** `name` is the folder of a checkout, or a commit, which is unpacked in `scratch`. */
export async function otherTree(name: string, scratch: string): Promise<SourceTree> {
  let other = resolve(name, "bin/ottla.mjs");
  if (!existsSync(other)) {
    const tree = mkdtempSync(join(scratch, "tree-"));
    const archive = join(tree, "sources.tar");
    await run("git", ["archive", "--output", archive, "--end-of-options", name], { cwd: root }).catch(() => {
      throw new UsageError(
        `--against-commit "${name}" is neither a folder with bin/ottla.mjs nor a commit in ${root}`,
      );
    });
    await run("tar", ["-xf", archive, "-C", tree]);
    symlinkSync(join(root, "node_modules"), join(tree, "node_modules"));
    other = join(tree, "bin/ottla.mjs");
  }
  const { stdout } = await run(process.execPath, [other, "dev", "--help"]);
  return { name, launcher: other, devFlags: stdout.includes("--no-console") ? ["--no-console"] : [] };
}

export interface CountedCluster {
  connection: BenchConnection;
  counters: Counters;
}

export async function withCountedCluster<Result>(
  tree: SourceTree,
  options: { brokers: number; flush: string; data: string },
  work: (cluster: CountedCluster) => Promise<Result>,
): Promise<Result> {
  using folder = scratchFolder(options.data, "ottla-work-");
  const port = await freeFirstPort("127.0.0.1", options.brokers);
  const flags = ["--data", folder.path, "--brokers", String(options.brokers), "--port", String(port)];
  flags.push("--set", `ottla.flush.policy=${options.flush}`, ...tree.devFlags);
  // In a process group of its own, so that one signal ends it together with its brokers.
  const dev = spawn(process.execPath, [tree.launcher, "dev", ...flags], {
    stdio: ["ignore", "ignore", "pipe", "ipc"],
    detached: true,
    env: { ...process.env, ...probeEnvironment(folder.path) },
  });
  let errors = "";
  dev.stderr!.on("data", (chunk) => (errors += String(chunk)));
  const ended = new AbortController();
  const closed = once(dev, "close").then(() =>
    ended.abort(new ClusterFailure(`ottla dev of ${tree.name} ended: ${errors.trim()}`)),
  );
  const kill = (): void => {
    if (dev.exitCode === null && dev.signalCode === null) process.kill(-dev.pid!, "SIGKILL");
  };
  process.prependOnceListener("exit", kill);
  try {
    const isReady = async (): Promise<boolean> => {
      const { brokers } = readCluster(folder.path);
      for (const { pid, http } of brokers) if (pid === 0 || (await notReady(http)) !== null) return false;
      return true;
    };
    await pollUntil(`the brokers of ${tree.name} are ready`, readyMs, isReady, ended.signal);
    const { bootstrap, brokers } = readCluster(folder.path);
    const pids = brokers.map(({ pid }) => pid);
    using counters = await Counters.open(folder.path, pids);
    return await work({ connection: { bootstrap }, counters });
  } finally {
    process.off("exit", kill);
    kill();
    await closed;
  }
}
