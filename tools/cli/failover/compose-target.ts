// Makes the containers of a compose file fail with docker: kills, stops, pauses or slows them, or
// disconnects their networks. Works with `docker compose` and the older `docker-compose`.

import { execFile, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { pause } from "../../../base/real/pause.ts";
import { notReady } from "../launch/broker-process.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { type ComposeNode, composeCluster, type InspectedContainer } from "./compose-nodes.ts";
import type { FailureKind } from "./report.ts";
import type { FailoverTarget } from "./target.ts";

const readyMs = 120_000;

export async function composeTarget(file: string, bootstrap: string | undefined): Promise<FailoverTarget> {
  if (!existsSync(file)) throw new UsageError(`--compose ${file}: there is no such file`);
  const cluster = composeCluster(file, await composeContainers(file));
  const downBrokers = new Map<number, FailureKind>();
  let restoreSpeed = async (): Promise<void> => {};
  const nodeOf = (id: number): ComposeNode => {
    const node = cluster.nodes.find((one) => one.id === id);
    if (node !== undefined) return node;
    throw new UsageError(
      `no broker ${id} in ${file}; it has ${cluster.nodes.map((one) => one.id).join(", ")}`,
    );
  };
  const repair = async (id: number, kind: FailureKind): Promise<void> => {
    if (!downBrokers.has(id)) return;
    if (kind === "slow") {
      downBrokers.delete(id);
      await restoreSpeed();
    }
    for (const args of repairCommands(nodeOf(id), kind)) await docker(args);
    await ready(nodeOf(id));
    downBrokers.delete(id);
  };
  return {
    name: `the containers of ${file}`,
    bootstrap: bootstrap ?? cluster.bootstrap,
    nodes: cluster.nodes.map(({ id, http }) => ({ id, http })),
    fail: async (id, kind) => {
      downBrokers.set(id, kind);
      if (kind === "slow") restoreSpeed = slowContainer(nodeOf(id).container);
      else for (const args of failureCommands(nodeOf(id), kind)) await docker(args);
    },
    repair,
    close: async () => {
      for (const [id, kind] of [...downBrokers]) await repair(id, kind);
    },
    abandon: () =>
      [...downBrokers].flatMap(([id, kind]) =>
        repairCommands(nodeOf(id), kind).map((args) => ["docker", ...args].join(" ")),
      ),
  };
}

/** Returns the function that restores its speed, which rejects if the container was not slow throughout. */
function slowContainer(container: string): () => Promise<void> {
  const main = new URL(
    `./slow-container-main.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`,
    import.meta.url,
  );
  const child = spawn(process.execPath, [fileURLToPath(main), container], {
    detached: true,
    windowsHide: true,
  });
  let errors = "";
  child.stderr.on("data", (text) => (errors += text));
  child.on("error", ({ message }) => (errors += message));
  child.stdin.on("error", () => {});
  const exitCode = new Promise((resolve) => child.once("close", resolve));
  return async () => {
    child.stdin.end();
    if ((await exitCode) === 0) return;
    await docker(["unpause", container]).catch(() => undefined);
    throw new ClusterFailure(
      `the container could not be slowed down: ${errors.trim() || "its pacing process was killed"}`,
    );
  };
}

function failureCommands({ container, networks }: ComposeNode, kind: FailureKind): string[][] {
  if (kind === "kill") return [["kill", "--signal", "KILL", container]];
  if (kind === "stop") return [["stop", container]];
  if (kind === "pause") return [["pause", container]];
  return networks.map(({ name }) => ["network", "disconnect", "--force", name, container]);
}

function repairCommands({ container, networks }: ComposeNode, kind: FailureKind): string[][] {
  if (kind === "slow") return [];
  if (kind === "pause") return [["unpause", container]];
  if (kind !== "isolate") return [["start", container]];
  return networks.map(({ name, aliases }) => {
    const named = aliases.flatMap((alias) => ["--alias", alias]);
    return ["network", "connect", ...named, name, container];
  });
}

async function ready({ id, http, service }: ComposeNode): Promise<void> {
  const deadline = performance.now() + readyMs;
  for (;;) {
    const reason = await notReady(http);
    if (reason === null) return;
    if (performance.now() > deadline)
      throw new ClusterFailure(
        `broker ${id} (${service}) is not ready after ${readyMs / 1_000} s: ${reason.trim()}`,
      );
    await pause(50);
  }
}

const run = promisify(execFile);
const overMs = 120_000;
const outputBytesMax = 16 * 2 ** 20;

/** Returns standard output. Rejects with ClusterFailure with the command and its error output. */
export async function docker(args: readonly string[], program = "docker"): Promise<string> {
  try {
    const { stdout } = await run(program, [...args], { timeout: overMs, maxBuffer: outputBytesMax });
    return stdout;
  } catch (error) {
    const { stderr = "", message } = error as Error & { stderr?: string };
    throw new ClusterFailure(`${program} ${args.join(" ")} failed: ${stderr.trim() || message}`);
  }
}

/** Details of all running containers of the file. */
async function composeContainers(file: string): Promise<InspectedContainer[]> {
  const listed = await compose(file, ["ps", "-q"]);
  const ids = listed.split("\n").filter((line) => line.trim() !== "");
  if (ids.length === 0) return [];
  return JSON.parse(await docker(["inspect", ...ids])) as InspectedContainer[];
}

async function compose(file: string, args: readonly string[]): Promise<string> {
  const hasPlugin = await docker(["compose", "version"]).then(
    () => true,
    () => false,
  );
  return hasPlugin
    ? await docker(["compose", "-f", file, ...args])
    : await docker(["-f", file, ...args], "docker-compose");
}
