// test: runs the nodes of the rendered chart as four processes on this machine, each with the environment
// and the settings file of its pod; only the addresses are changed. Three are controllers, and the fourth
// is a broker only. Ids start with 0. It runs once without and once with security.
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { connectionOf } from "../../cli/commands/connection.ts";
import { SteadyLoad } from "../../cli/failover/steady-load.ts";
import { freeFirstPort } from "../../cli/launch/ports.ts";
import { Admin } from "../../client/index.ts";
import { skipWhen } from "../parts/missing.ts";
import { createTopic, inSync, temporaryFolder } from "../process/running-cluster.ts";
import { chart, initSecrets, missingHelm, Pod, rendered, runToEnd } from "./chart.ts";
import { expectWorkingConsole } from "./console-checks.ts";
import type { Manifest, Manifests } from "./manifests.ts";

const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));
const replicas = 4;

/**
 * Replaces the pods' names and ports with addresses of this machine: node N has the ports from `first` + 10
 * N on.
 */
function localized(text: string, ordinal: number, first: number): string {
  const offsets: Record<string, number> = { 9092: 0, 9093: 1, 8080: 2 };
  const at = (node: number, port: string): string => `127.0.0.1:${first + 10 * node + offsets[port]!}`;
  return text
    .replace(/events-ottla-(\d+)\.events-ottla-nodes\.[a-z.]+:(\d+)/g, (_, node, port) =>
      at(Number(node), port),
    )
    .replace(/0\.0\.0\.0:(\d+)/g, (_, port) => at(ordinal, port));
}

class RunningPod {
  output = "";
  readonly http: string;
  readonly environment: Record<string, string>;
  readonly #child;
  readonly #exited: Promise<number | null>;

  constructor(pod: Pod, ordinal: number, first: number) {
    this.http = localized("0.0.0.0:8080", ordinal, first);
    const given = pod.environment();
    const env: Record<string, string> = { PATH: process.env.PATH!, KAFKA_CLUSTER_ID: given.CLUSTER_ID! };
    this.environment = env;
    const mounted = (text: string): string =>
      text.replace(/(?<=^|=)\/(var\/run\/ottla|mnt\/shared\/config)\//gm, (path) => pod.at(path));
    for (const [name, value] of Object.entries(given)) env[name] = mounted(localized(value, ordinal, first));
    env.KAFKA_LOG_DIRS = pod.at(given.KAFKA_LOG_DIRS!);
    mkdirSync(join(env.KAFKA_LOG_DIRS, ".."), { recursive: true });
    const config = "/mnt/shared/config/server.properties";
    pod.write(config, mounted(localized(readFileSync(pod.at(config), "utf8"), ordinal, first)));
    this.#child = spawn(process.execPath, [launcher, "start", "--config", pod.at(config)], { env });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream.on("data", (text) => (this.output += text));
    this.#exited = new Promise((resolve) => this.#child.once("exit", (code) => resolve(code)));
  }

  /** Sends SIGTERM, like Kubernetes after the preStop hook, and returns the exit code. */
  async stop(): Promise<number | null> {
    this.#child.kill("SIGTERM");
    const late = setTimeout(() => this.#child.kill("SIGKILL"), 20_000);
    const code = await this.#exited;
    clearTimeout(late);
    return code;
  }
}

const script = (name: string, args: readonly string[], env: Record<string, string> = {}) =>
  runToEnd(process.execPath, [join(chart, "files", name), ...args], env);

describe("the cluster that the chart describes", skipWhen(missingHelm), () => {
  it("forms, serves, and loses nothing in a rolling restart", { timeout: 240_000 }, () => roll(false));
  it("does the same with security, and its hook reads the metrics", { timeout: 240_000 }, () => roll(true));
});

/** `pod` only lends its folder. */
async function checkConsole(at: { manifests: Manifests; secrets: Manifests; pod: Pod; first: number }) {
  const { manifests, secrets, pod, first } = at;
  const { containers, volumes } = manifests.one("Deployment").spec.template.spec;
  const token = "token-of-the-visitors";
  for (const { name, mountPath } of containers[0].volumeMounts) {
    const { secret } = volumes.find((one: Manifest) => one.name === name);
    for (const { key, path } of secret?.items ?? []) {
      const text = key === "token" ? token : atob(secrets.one("Secret", secret.secretName).data[key]);
      pod.write(`${mountPath}/${path}`, text);
    }
  }
  const args = containers[0].args.map((word: string) =>
    word.startsWith("--listen")
      ? word
      : localized(word, 0, first)
          .replace("events-ottla.streams.svc.cluster.local:9092", `127.0.0.1:${first}`)
          .replace(/\/var\/run\/.*/, (path) => pod.at(path)),
  );
  await expectWorkingConsole(args, { token, topic: "orders" });
}

async function roll(enabled: boolean): Promise<void> {
  using scratch = temporaryFolder("ottla-pods-");
  const first = await freeFirstPort("127.0.0.1", replicas);
  const manifests = rendered({
    replicas,
    rack: { source: "none" },
    security: { enabled },
    console: { enabled: true },
  });
  const pods = Array.from({ length: replicas }, (_, at) => new Pod(manifests, at, { folder: scratch.path }));
  const secrets = await initSecrets(join(scratch.path, "secrets"), ["127.0.0.1"]);
  for (const pod of pods) pod.mountSecrets(secrets);
  for (const pod of pods) expect((await pod.prepare()).status).toBe(0);
  const nodes = pods.map((pod, ordinal) => new RunningPod(pod, ordinal, first));
  try {
    const ready = await script(
      "all-ready.mjs",
      nodes.map(({ http }) => `http://${http}/readyz`),
    );
    expect(ready, nodes.map(({ output }) => output.slice(-500)).join("\n")).toMatchObject({ status: 0 });
    const bootstrap = nodes.map((_, at) => `127.0.0.1:${first + 10 * at}`).join(",");
    // The login of the command line in a pod.
    const connection = connectionOf({ bootstrap, commandConfig: nodes[0]!.environment.OTTLA_COMMAND_CONFIG });
    expect(connection.sasl !== undefined).toBe(enabled);
    await using admin = new Admin(connection);
    const { voters } = await admin.describeQuorum();
    expect(voters.map(({ id }) => id).sort()).toEqual([0, 1, 2]);
    const { brokers } = await admin.describeCluster();
    expect(brokers.map(({ id }) => id).sort()).toEqual([0, 1, 2, 3]);
    await createTopic(admin, "orders", 4, 3);
    await checkConsole({
      manifests,
      secrets,
      pod: new Pod(manifests, replicas, { folder: scratch.path }),
      first,
    });
    const load = new SteadyLoad({ ...connection, topic: "orders", perSecond: 300, keys: 20 });
    await load.progress(200);
    expect((await fetch(`http://${nodes[0]!.http}/metrics`)).ok).toBe(!enabled);
    // Like a rolling update: from the highest ordinal down, first the preStop hook, then the signal, then
    // a new pod.
    for (let ordinal = replicas - 1; ordinal >= 0; ordinal--) {
      const metrics = nodes.map(({ http }) => `${enabled ? "https" : "http"}://${http}/metrics`);
      expect(await script("before-stop.mjs", ["60", ...metrics], nodes[ordinal]!.environment)).toMatchObject({
        status: 0,
        stdout: "",
      });
      expect(await nodes[ordinal]!.stop()).toBe(0);
      nodes[ordinal] = new RunningPod(pods[ordinal]!, ordinal, first);
      const again = await script("all-ready.mjs", [`http://${nodes[ordinal]!.http}/readyz`]);
      expect(again).toMatchObject({ status: 0 });
    }
    await load.progress(200);
    await inSync(admin, "orders", 3);
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject({
      missing: [],
      duplicated: [],
      outOfOrder: [],
      holds: true,
    });
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
  }
}
