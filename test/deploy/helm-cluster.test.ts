// test: runs the nodes of the rendered chart as four processes on this machine, each with the environment
// and the settings file of its pod; only the addresses are changed. Three are controllers, and the fourth
// is a broker only. Ids start with 0. One cluster is installed with security, and one is secured
// step by step while everything is at work.
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { freeFirstPort, isPortFree } from "../../base/real/free-ports.ts";
import { Admin } from "../../client/index.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { connectionOf } from "../../tools/cli/options/connection.ts";
import { EverythingAtWork, fewPartitions } from "../operator/everything-at-work.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottlaJson } from "../process/command.ts";
import { createTopic, inSync, temporaryFolder } from "../process/running-cluster.ts";
import { chart, initSecrets, missingHelm, Pod, rendered, runToEnd, type Values } from "./chart.ts";
import { expectWorkingConsole } from "./console-checks.ts";
import type { Manifest, Manifests } from "./manifests.ts";

const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));
const replicas = 4;
const ordinals = Array.from({ length: replicas }, (_, ordinal) => ordinal);

/**
 * Replaces the pods' names and ports with addresses of this machine: node N has the ports from `first` + 10
 * N on.
 */
function localized(text: string, ordinal: number, first: number): string {
  const offsets: Record<string, number> = { 9092: 0, 9093: 1, 8080: 2, 8081: 4, 9292: 5 };
  const at = (node: number, port: string): string => `127.0.0.1:${first + 10 * node + offsets[port]!}`;
  return text
    .replace(/events-ottla-(\d+)\.events-ottla-nodes\.[a-z.]+:(\d+)/g, (_, node, port) =>
      at(Number(node), port),
    )
    .replace(/events-ottla\.streams\.[a-z.]+:(\d+)/g, (_, port) => at(0, port))
    .replace(/0\.0\.0\.0:(\d+)/g, (_, port) => at(ordinal, port));
}

class RunningPod {
  output = "";
  readonly http: string;
  readonly environment: Record<string, string>;
  readonly #hook: readonly string[];
  readonly #child;
  readonly #exited: Promise<number | null>;

  constructor(manifests: Manifests, pod: Pod, ordinal: number, first: number) {
    // The headless service's name stands for all nodes.
    const [seconds, ...places] = manifests.node.lifecycle.preStop.exec.command.slice(5) as string[];
    const ofNode = (place: string, node: number) =>
      localized(place.replace(/\/\/[^:]+/, "//0.0.0.0"), node, first);
    this.#hook = [seconds!, ...places.flatMap((place) => ordinals.map((node) => ofNode(place, node)))];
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

  async runHook(): Promise<void> {
    expect(await script("before-stop.mjs", this.#hook, this.environment)).toMatchObject({
      status: 0,
      stdout: "",
    });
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

/** An installed chart. */
class Release implements AsyncDisposable {
  readonly scratch = temporaryFolder("ottla-pods-");
  readonly nodes: RunningPod[] = [];
  readonly #first: number;
  #secrets!: Manifests;
  #manifests!: Manifests;

  constructor(first: number) {
    this.#first = first;
  }

  async install(security: Values): Promise<void> {
    this.#secrets = await initSecrets(join(this.scratch.path, "secrets"), ["127.0.0.1"]);
    this.#render(security);
    for (const ordinal of ordinals) await this.#start(ordinal);
    await this.#untilReady(this.nodes);
  }

  /** Like a rolling update: from the highest ordinal down, the preStop hook, the signal, and a new pod. */
  async upgrade(security: Values): Promise<void> {
    this.#render(security);
    for (const ordinal of ordinals.toReversed()) {
      await this.nodes[ordinal]!.runHook();
      expect(await this.nodes[ordinal]!.stop()).toBe(0);
      await this.#untilReady([await this.#start(ordinal)]);
    }
  }

  /** The flags of the command line in a pod, with the addresses of all nodes in place of the service's. */
  get flags(): { bootstrap: string; commandConfig: string | undefined } {
    const { KAFKA_BOOTSTRAP, OTTLA_COMMAND_CONFIG } = this.nodes[0]!.environment;
    const port = Number(KAFKA_BOOTSTRAP!.split(":").at(-1));
    const bootstrap = ordinals.map((ordinal) => `127.0.0.1:${port + 10 * ordinal}`).join(",");
    return { bootstrap, commandConfig: OTTLA_COMMAND_CONFIG };
  }

  async checkConsole(topic: string): Promise<void> {
    // It only lends its folder.
    const pod = new Pod(this.#manifests, replicas, { folder: this.scratch.path });
    const { containers, volumes } = this.#manifests.one("Deployment").spec.template.spec;
    const token = "token-of-the-visitors";
    for (const { name, mountPath } of containers[0].volumeMounts) {
      const { secret } = volumes.find((one: Manifest) => one.name === name);
      for (const { key, path } of secret?.items ?? []) {
        const text = key === "token" ? token : atob(this.#secrets.one("Secret", secret.secretName).data[key]);
        pod.write(`${mountPath}/${path}`, text);
      }
    }
    const args = containers[0].args.map((word: string) =>
      word.startsWith("--listen")
        ? word
        : localized(word, 0, this.#first).replace(/\/var\/run\/.*/, (path) => pod.at(path)),
    );
    await expectWorkingConsole(args, { token, topic });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
    this.scratch[Symbol.dispose]();
  }

  #render(security: Values): void {
    const parts = { console: { enabled: true }, schemaRegistry: { enabled: true } };
    const fixed = { clusterId: "AAAAAAAAAAAAAAAAAAAAAg", config: fewPartitions };
    this.#manifests = rendered({ replicas, rack: { source: "none" }, ...parts, ...fixed, security });
  }

  async #start(ordinal: number): Promise<RunningPod> {
    const pod = new Pod(this.#manifests, ordinal, { folder: this.scratch.path });
    pod.mountSecrets(this.#secrets);
    expect((await pod.prepare()).status).toBe(0);
    this.nodes[ordinal] = new RunningPod(this.#manifests, pod, ordinal, this.#first);
    return this.nodes[ordinal];
  }

  async #untilReady(nodes: readonly RunningPod[]): Promise<void> {
    const ready = await script(
      "all-ready.mjs",
      nodes.map(({ http }) => `http://${http}/readyz`),
    );
    const details = [ready.stderr, ...nodes.map(({ output }) => output.slice(-500))];
    expect(ready, details.join("\n")).toMatchObject({ status: 0 });
  }
}

describe("the cluster that the chart describes", skipWhen(missingHelm), () => {
  it("forms with security, serves, and loses nothing in a rolling restart", {
    timeout: 480_000,
  }, async () => {
    await using release = new Release(await freeFirstPort("127.0.0.1", replicas));
    await release.install({ enabled: true });
    const connection = connectionOf(release.flags);
    expect(connection.sasl).toBeDefined();
    await using admin = new Admin(connection);
    const { voters } = await admin.describeQuorum();
    expect(voters.map(({ id }) => id).sort()).toEqual([0, 1, 2]);
    const { brokers } = await admin.describeCluster();
    expect(brokers.map(({ id }) => id).sort()).toEqual(ordinals);
    await createTopic(admin, "orders", 4, 3);
    await release.checkConsole("orders");
    const load = new SteadyLoad({ ...connection, topic: "orders", perSecond: 300, keys: 20 });
    await load.progress(200);
    expect((await fetch(`http://${release.nodes[0]!.http}/metrics`)).ok).toBe(false);
    await release.upgrade({ enabled: true });
    await load.progress(200);
    await inSync(admin, "orders", 3);
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], holds: true });
  });

  it("is secured step by step without a failed call", { timeout: 1_200_000 }, async () => {
    await using release = new Release(await freeFirstPort("127.0.0.1", replicas));
    await release.install({ enabled: false });
    const open = release.flags.bootstrap;
    await using work = await EverythingAtWork.start({ bootstrap: open });
    for (const step of ["listener", "peers"]) {
      await release.upgrade({ enabled: true, portOffset: 200, step });
      await work.progress();
      await release.checkConsole("shop.orders");
    }

    const { bootstrap, commandConfig } = release.flags;
    const asAdmin = <T>(...words: string[]) =>
      ottlaJson<T>([...words, "--bootstrap", bootstrap, "--command-config", commandConfig!]);
    const saved = join(release.scratch.path, "shop.properties");
    await asAdmin("user", "add", "shop", "--save", saved);
    await work.pause();
    await work.resume(connectionOf({ bootstrap, commandConfig: saved }));
    // As from `kubectl logs`.
    const log = join(release.scratch.path, "nodes.log");
    writeFileSync(log, release.nodes.map(({ output }) => output).join("\n"));
    await asAdmin("acl", "learn", "shop", "--execute", "--log", log);
    await asAdmin("config", "set", "--all-brokers", "ottla.authorizer.mode=enforce");

    await release.upgrade({ enabled: true, portOffset: 200 });
    await work.finish();
    await release.checkConsole("shop.orders");
    expect(await asAdmin("security", "check", "--expiry-days=0")).toMatchObject({ problems: [], notes: [] });
    for (const address of open.split(","))
      expect(await isPortFree("127.0.0.1", Number(address.split(":")[1]))).toBe(true);
  });
});
