// test: the Helm release `events` in a namespace of its own, and the commands that an operator runs on it.
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import type { FailoverReport } from "../../tools/cli/failover/report.ts";
import { chart, type Values } from "../deploy/chart.ts";
import type { Manifest } from "../deploy/manifests.ts";
import { root } from "../support/tidy/source-tree.ts";
import { until } from "../support/until.ts";
import { type Kubernetes, outputOf } from "./cluster.ts";

export function eventually<T>(what: string, probe: () => Promise<T>): Promise<T> {
  return until(what, probe, { timeoutMs: 300_000, intervalMs: 2_000, retriesErrors: true });
}

export function imageValues(image: string): Values {
  const [, repository, tag] = /^(.+):([^:]+)$/.exec(image) ?? [];
  return { image: { repository, tag } };
}

export class Release implements AsyncDisposable {
  readonly namespace = `ottla-test-${randomUUID().slice(0, 8)}`;
  readonly #kubernetes: Kubernetes;
  /** The operator's values file. */
  #values: Values;

  private constructor(kubernetes: Kubernetes) {
    this.#kubernetes = kubernetes;
    const onOneMachine = { antiAffinity: "none", resources: { requests: { cpu: "200m", memory: "256Mi" } } };
    this.#values = { ...onOneMachine, ...imageValues(kubernetes.images.current) };
  }

  static async create(kubernetes: Kubernetes): Promise<Release> {
    const release = new Release(kubernetes);
    await release.kubectl(`create namespace ${release.namespace}`);
    return release;
  }

  /** `words` is split at spaces, and `more` is not. */
  async kubectl(words: string, more: readonly string[] = [], input = ""): Promise<string> {
    const scope = ["--context", this.#kubernetes.context, "--namespace", this.namespace];
    return outputOf(await this.#kubernetes.run(["kubectl", ...scope, ...words.split(" "), ...more], input));
  }

  helm(args: readonly string[], values: Values = {}): Promise<string> {
    return this.#runWithHelmFlags(["helm", ...args], JSON.stringify(values));
  }

  /** Installs or upgrades. The changes stay in the values file unless they are refused. */
  async apply(changes: Values, from: string = chart): Promise<void> {
    const values = { ...this.#values, ...changes };
    await this.helm(["upgrade", "--install", "events", from, "--values", "-"], values);
    this.#values = values;
  }

  async failover(flags: string): Promise<FailoverReport> {
    const words = `failover --helm events --json ${flags}`.split(" ");
    return JSON.parse(
      await this.#runWithHelmFlags([process.execPath, join(root, "bin/ottla.mjs"), ...words]),
    );
  }

  ottla(words: string): Promise<string> {
    return this.kubectl(
      `exec events-ottla-${this.#values.replicas === 1 ? 0 : 1} -c ottla -- ottla ${words}`,
    );
  }

  async pods(component = "node"): Promise<Manifest[]> {
    return JSON.parse(await this.kubectl(`get pods -l app.kubernetes.io/component=${component} -o json`))
      .items;
  }

  /** kubectl's own wait can mistake a new pod for the deleted one of the same name, and then never ends. */
  async replacePods(ordinals: readonly number[], ...flags: string[]): Promise<void> {
    const names = ordinals.map((ordinal) => `events-ottla-${ordinal}`);
    const ids = async (): Promise<string[]> =>
      (await this.pods()).flatMap(({ metadata }) => (names.includes(metadata.name) ? [metadata.uid] : []));
    const before = await ids();
    await this.kubectl("delete pods --wait=false", [...names, ...flags]);
    await eventually(
      `there are new pods for ${names.join(", ")}`,
      async () => (await ids()).filter((id) => !before.includes(id)).length === names.length,
    );
  }

  /** Waits until the rollout has ended and the cluster is healthy. */
  async settle(): Promise<void> {
    await this.kubectl("rollout status statefulset/events-ottla --timeout=600s");
    await eventually("the cluster is healthy", () => this.ottla("cluster status --wait 60"));
  }

  /** The warnings and errors in the nodes' logs, except those about a busy test machine. */
  async warnings(): Promise<string[]> {
    const log = await this.kubectl("logs -l app.kubernetes.io/component=node --tail=-1");
    return log
      .split("\n")
      .filter(
        (line) =>
          /"level":"(warn|error|fatal)"|Warning:/.test(line) && !/thread was held up|disk is slow/.test(line),
      );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // The ClusterRole is outside the namespace.
    await this.helm(["uninstall", "events", "--ignore-not-found"]);
    await this.kubectl("delete pods --all --grace-period=1 --wait=false");
    await this.kubectl(`delete namespace ${this.namespace} --wait=false`);
  }

  async #runWithHelmFlags(command: readonly string[], input = ""): Promise<string> {
    const scope = ["--kube-context", this.#kubernetes.context, "--namespace", this.namespace];
    return outputOf(await this.#kubernetes.run([...command, ...scope], input));
  }
}
