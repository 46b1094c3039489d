// Runs failovers on a Helm release. A temporary pod does the measuring (pod-main.ts), and this process sends
// the signals that it asks for, with `kubectl exec`. Kubernetes restarts a node that has ended.
import { randomBytes } from "node:crypto";
import { messageOf } from "../../../base/message-of.ts";
import { slowCycle } from "../../../services/faults/slowness.ts";
import { progress } from "../output/print.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import type { FromPod, RunPlan, ToPod } from "./helm-messages.ts";
import { releaseAccess, runArguments, type StatefulSet } from "./helm-release.ts";
import type { Interruption } from "./interruption.ts";
import { Kubectl } from "./kubectl.ts";
import type { FailoverReport, Round } from "./report.ts";

export interface HelmFlags {
  helm: string;
  namespace?: string;
  kubeContext?: string;
}

const signalNames = { kill: "KILL", stop: "TERM", pause: "STOP", slow: "SLOW" } as const;

/** The loop ends with the shell that started it, and never between STOP and CONT. */
export const signalSteps: string = `
if [ $signal = SLOW ]; then
  (
    trap 'over=1' TERM HUP INT
    while [ -z "$over" ] && kill -0 $$; do
      kill -s STOP $pids; sleep ${slowCycle.stalledMs / 1_000}
      kill -s CONT $pids; sleep ${slowCycle.runningMs / 1_000}
    done
  ) >/dev/null 2>&1 &
  read end
  kill $!; wait
else
  kill -s $signal $pids
  read end
fi
kill -s CONT $pids`;

/**
 * Runs in the node's container, and sends the signal that it reads. It is started beforehand, so that the
 * time that kubectl takes is not measured. The mount namespace tells the node's processes from a sidecar's.
 * When its input ends, also because this command has died, it lets a paused node continue.
 * SLOW stops and continues the node in turns until then.
 */
const signalScript = `
for path in /proc/[0-9]*; do
  [ $path/ns/mnt -ef /proc/$$/ns/mnt ] && [ $path != /proc/$$ ] && pids="$pids \${path#/proc/}"
done
[ /proc/1/ns/mnt -ef /proc/$$/ns/mnt ] && { echo "its chart is older than 0.5" >&2; exit 1; }
echo ready
read signal || exit 0
${signalSteps}`;

class NodeSignals {
  readonly #scope: readonly string[];
  readonly #set: string;
  readonly #signal: string;
  #shell: Kubectl | null = null;

  constructor(scope: readonly string[], set: string, signal: string) {
    this.#scope = scope;
    this.#set = set;
    this.#signal = signal;
  }

  async prepare(id: number): Promise<void> {
    const pod = `${this.#set}-${id}`;
    const exec = ["exec", "--stdin", pod, "--container=ottla", "--", "sh", "-c", signalScript];
    this.#shell = new Kubectl(`signal the node in ${pod}`, [...this.#scope, ...exec]);
    await this.#shell.read();
  }

  async fail(): Promise<void> {
    this.#shell?.write(this.#signal);
    // The shell ends with its container.
    if (this.#signal === signalNames.kill || this.#signal === signalNames.stop)
      await this.#shell?.read().catch(() => undefined);
  }

  async repair(): Promise<void> {
    await this.#shell?.close();
  }
}

async function statefulSetOf(release: string, scope: readonly string[]): Promise<StatefulSet> {
  const selector = `--selector=app.kubernetes.io/instance=${release},app.kubernetes.io/component=node`;
  const get = ["get", "statefulsets", selector, "--output=jsonpath={.items}", "--request-timeout=30s"];
  const found = JSON.parse(await new Kubectl("find the release", [...scope, ...get]).read()) as StatefulSet[];
  if (found.length === 1) return found[0]!;
  throw new UsageError(
    `--helm ${release}: expected one StatefulSet of that release, but found ${found.length}; ` +
      "check --namespace and --kube-context",
  );
}

export async function runOnRelease(
  { helm, namespace, kubeContext }: HelmFlags,
  plan: RunPlan,
  interruption: Interruption,
): Promise<FailoverReport<Round>> {
  if (plan.strike === "isolate")
    throw new UsageError("--isolate cannot cut a pod's connections; use --pause, which also makes it silent");
  if (plan.strike === "slow-disk") throw new UsageError("--slow-disk cannot slow a pod's disk; use --slow");
  const scope = [
    ...(namespace === undefined ? [] : [`--namespace=${namespace}`]),
    ...(kubeContext === undefined ? [] : [`--context=${kubeContext}`]),
  ];
  const set = await statefulSetOf(helm, scope);
  const release = releaseAccess(helm, set);
  interruption.signal.throwIfAborted();
  progress(release.name);
  const name = `${set.metadata.name}-failover-${randomBytes(3).toString("hex")}`;
  const purpose = `run the pod ${name}, which needs an image of Ottla 0.5 or newer`;
  const pod = new Kubectl(purpose, [...scope, ...runArguments(name, set)]);
  const nodes = new NodeSignals(scope, set.metadata.name, signalNames[plan.strike]);
  const send = (message: ToPod): void => pod.write(JSON.stringify(message));
  send({ kind: "start", release, plan });
  interruption.signal.addEventListener("abort", () => send({ kind: "interrupt" }));
  try {
    for (;;) {
      const text = await pod.read();
      // If the pod ends before kubectl has attached, kubectl prints its log.
      const message: FromPod = text.startsWith('{"kind"') ? JSON.parse(text) : { kind: "progress", text };
      if (message.kind === "report") return message.report;
      if (message.kind === "error") throw new (message.isUsage ? UsageError : ClusterFailure)(message.text);
      if (message.kind === "progress") progress(message.text);
      else if (message.version === undefined && (plan.strike === "slow" || plan.choice === "consumer"))
        send({ kind: "done", error: "--slow and --kill consumer need an image of Ottla 0.6 or newer" });
      else {
        interruption.downBroker = message.kind === "fail" ? message.id : null;
        const outcome = nodes[message.kind](message.id).then(() => null, messageOf);
        void outcome.then((error) => send({ kind: "done", error }));
      }
    }
  } finally {
    await Promise.all([nodes.repair(), pod.close()]);
  }
}
