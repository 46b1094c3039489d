// Starts and stops Apache Kafka for a benchmark, with the scripts in tools/bench/kafka/ or in a folder of
// the user's.
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { freeFirstPort } from "../../../base/real/free-ports.ts";
import { Admin } from "../../../client/index.ts";
import { until } from "../interruption.ts";
import { listeningProcess } from "../measure/machine.ts";
import type { BenchConnection, StartBenchCluster } from "./bench-cluster.ts";

const ownScripts = fileURLToPath(new URL("../kafka/", import.meta.url));

/** Returns the folder with Kafka's jars, and downloads them first if they are not cached. */
export async function kafkaLibs(): Promise<string> {
  const child = spawn("bash", [join(ownScripts, "fetch.sh")], { stdio: ["ignore", "pipe", "inherit"] });
  const [folder, [code]] = await Promise.all([text(child.stdout), once(child, "close")]);
  if (code !== 0) throw new Error("Apache Kafka is not available; the message above says why");
  return folder.trimEnd();
}

/** Kafka's class path, with Connect plugins that a broker does not need. Missing ones go into `folder`. */
export async function kafkaClassPath(plugins: readonly string[], folder: string): Promise<string> {
  const libs = await kafkaLibs();
  const [runtime = ""] = globSync(join(libs, "connect-runtime-*.jar"));
  const version = /connect-runtime-(.*)\.jar$/.exec(runtime)?.[1];
  if (version === undefined) throw new Error(`${libs} contains no Kafka Connect jar`);
  const jars = plugins.map((name) => {
    const jar = `${name}-${version}.jar`;
    const found = [join(libs, jar), join(folder, jar)].find((path) => existsSync(path));
    if (found !== undefined) return found;
    const artifact = `-Dartifact=org.apache.kafka:${name}:${version}`;
    const args = ["-q", "dependency:copy", artifact, `-DoutputDirectory=${folder}`];
    const { status, stdout } = spawnSync("mvn", args, { encoding: "utf8" });
    if (status !== 0) throw new Error(`Maven could not download ${jar}: ${stdout}`);
    return join(folder, jar);
  });
  return [...jars, join(libs, "*")].join(":");
}

export async function kafkaVersions(): Promise<Record<"kafka" | "java", string>> {
  const [jar = ""] = globSync("kafka-clients-*.jar", { cwd: await kafkaLibs() });
  const java = spawnSync("java", ["-version"], { encoding: "utf8" }).stderr;
  return { kafka: /(\d[\d.]*)\.jar/.exec(jar)?.[1] ?? "?", java: /version "(.*?)"/.exec(java)?.[1] ?? "?" };
}

/** Our own scripts run through bash, because a package manager may drop their executable bit. */
function commandFor(scripts: string | null, name: string, args: string[]): [string, string[]] {
  return scripts === null ? ["bash", [join(ownScripts, name), ...args]] : [resolve(scripts, name), args];
}

const run = promisify(execFile);
const readyMs = 120_000;
/**
 * Makes Kafka remove the files of a deleted topic right away, as Ottla does, rather than a minute later
 * during the other system's run.
 */
const fixedSettings = { "log.segment.delete.delay.ms": "1000", "log.initial.task.delay.ms": "1000" };

/**
 * `scripts` is the folder that contains up.sh, or null for our own scripts. The cluster keeps its data in a
 * temporary folder inside `dataFolder`.
 */
export function kafkaFrom(scripts: string | null, dataFolder: string): StartBenchCluster {
  return async ({ brokers, settings, settingsOf, environment, isColdStart, connection: access }) => {
    if (scripts === null) await kafkaLibs();
    const data = mkdtempSync(join(dataFolder, "kafka-bench-"));
    // Node N listens on port + N and its controller ten ports below that, which takes two blocks of ten.
    const port = (await freeFirstPort("127.0.0.1", 2)) + 10;
    const env = { ...process.env, ...environment, KAFKA_ANCHOR_DATA: data, KAFKA_ANCHOR_PORT: String(port) };
    const call = (script: string, args: string[], more: Record<string, string> = {}): Promise<unknown> =>
      run(...commandFor(scripts, script, args), { env: { ...env, ...more } });
    const stopNow = (): void => {
      spawnSync(...commandFor(scripts, "down.sh", []), { env: { ...env, WIPE: "1" }, stdio: "ignore" });
      rmSync(data, { recursive: true, force: true });
    };
    process.once("exit", stopNow);
    const given = Object.entries({ ...fixedSettings, ...settings }).map(
      ([name, value]) => `${name}=${value}`,
    );
    const ids = Array.from({ length: brokers }, (_, index) => index + 1);
    await call("up.sh", [String(brokers), ...given], { PREPARE_ONLY: "1" });
    const nodes = ids.map((id) => ({
      id,
      kafka: `127.0.0.1:${port + id}`,
      peer: `127.0.0.1:${port - 10 + id}`,
    }));
    for (const node of nodes) {
      for (const [name, value] of Object.entries(settingsOf?.(node, nodes) ?? {}))
        appendFileSync(join(data, `node${node.id}`, "server.properties"), `${name}=${value}\n`);
    }
    const spawnedMs = performance.now();
    await Promise.all(ids.map((id) => call("node.sh", ["start", String(id)])));
    const connection = { ...access, bootstrap: nodes.map(({ kafka }) => kafka).join(",") };
    if (!isColdStart) await waitForNodes(connection, brokers);
    return {
      name: "kafka",
      connection,
      spawnedMs,
      dataFolder: data,
      pids: () => pidsFromFiles(data, ids),
      kill: async (id) => void (await call("node.sh", ["kill", String(id)])),
      terminate: async (id) => void (await call("node.sh", ["term", String(id)])),
      async revive(id) {
        await call("node.sh", ["start", String(id)]);
        await until(`node ${id} listens`, readyMs, async () => listeningProcess(port + id) !== null);
      },
      async [Symbol.asyncDispose]() {
        process.off("exit", stopNow);
        stopNow();
      },
    };
  };
}

async function waitForNodes(connection: BenchConnection, brokers: number): Promise<void> {
  await until(`${brokers} Kafka nodes are up`, readyMs, async () => {
    await using admin = new Admin(connection);
    return (await admin.describeCluster()).brokers.length === brokers;
  });
}

/** Reads the pid files, because a node that is still starting has no port to find it by. */
function pidsFromFiles(data: string, ids: readonly number[]): Map<number, number> {
  const pids = ids.map((id) => [id, Number(readFileSync(join(data, `node${id}`, "pid"), "utf8"))] as const);
  return new Map(pids.filter(([, pid]) => existsSync(`/proc/${pid}`)));
}
