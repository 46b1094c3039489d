// test: the Kubernetes that the tests use: the one that OTTLA_KUBE_CONTEXT names, or else one of their own
// (one-node/run.sh). They never use kubectl's current context.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { Ran } from "../deploy/tools.ts";
import { pack } from "../package/installed-project.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { type EarlierRelease, run } from "../upgrade/earlier-release.ts";

export interface Kubernetes extends AsyncDisposable {
  readonly context: string;
  /** As REPOSITORY:TAG. */
  readonly images: { readonly current: string; readonly earlier: string };
  /** Runs a program where kubectl and helm can reach the cluster. */
  run(command: readonly string[], input?: string): Promise<Ran>;
}

const { OTTLA_KUBE_CONTEXT, OTTLA_KUBE_IMAGE, OTTLA_KUBE_EARLIER_IMAGE, XDG_CACHE_HOME } = process.env;
const tools = join(XDG_CACHE_HOME ?? join(homedir(), ".cache"), "ottla/kubernetes");
const script = (name: string): string => join(import.meta.dirname, "one-node", name);

export function missingKubernetes(): string | null {
  if (OTTLA_KUBE_CONTEXT) return null;
  if (process.getuid?.() !== 0 || !existsSync("/sys/fs/cgroup/memory"))
    return "starting Kubernetes needs root and cgroup v1 (OTTLA_KUBE_CONTEXT names a cluster to use instead)";
  if (existsSync(join(tools, "installed.txt"))) return null;
  return "Kubernetes is missing (bash deploy/ci/prepare.sh kubernetes installs it)";
}

function execute([program, ...args]: readonly string[], input = "", env = process.env): Promise<Ran> {
  return new Promise((resolve) => {
    const child = execFile(program!, args, { env, maxBuffer: 2 ** 26 }, (error, stdout, stderr) =>
      resolve({ status: child.exitCode, stdout, stderr: stderr || (error?.message ?? "") }),
    );
    child.stdin!.on("error", () => {}).end(input);
  });
}

/** Returns the standard output. Throws with all output unless the program has succeeded. */
export function outputOf({ status, stdout, stderr }: Ran): string {
  if (status !== 0) throw new Error(`exit code ${status}: ${stderr}${stdout}`);
  return stdout;
}

export async function openKubernetes(earlier: EarlierRelease): Promise<Kubernetes> {
  if (!OTTLA_KUBE_CONTEXT) return await startKubernetes(earlier);
  if (!OTTLA_KUBE_IMAGE || !OTTLA_KUBE_EARLIER_IMAGE)
    throw new Error("OTTLA_KUBE_CONTEXT requires OTTLA_KUBE_IMAGE and OTTLA_KUBE_EARLIER_IMAGE");
  return {
    context: OTTLA_KUBE_CONTEXT,
    images: { current: OTTLA_KUBE_IMAGE, earlier: OTTLA_KUBE_EARLIER_IMAGE },
    run: execute,
    [Symbol.asyncDispose]: async () => {},
  };
}

async function startKubernetes({ tree }: EarlierRelease): Promise<Kubernetes> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder("ottla-kubernetes-"));
  const env = { ...process.env, KUBE_TOOLS: tools, KUBE_STATE: join(folder.path, "state") };
  // In its own process group, it can still clean up after this process has been killed.
  const node = spawn("bash", [script("run.sh")], { env, detached: true, stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(node, "exit");
  stack.defer(async () => {
    node.stdin.destroy();
    await ended;
  });
  const current = stack.adopt(pack(), (packed) => packed.remove());
  run(process.execPath, ["scripts/build.ts"], tree);
  const earlier = join(tree, run("npm", ["pack", "--silent", "--ignore-scripts", "--offline"], tree).trim());
  const [first] = await Promise.race([once(node.stdout, "data"), ended]);
  if (String(first) !== "ready\n") throw new Error(`Kubernetes did not start (${first}); see stderr`);
  for (const image of Object.entries({ "ottla:current": current.tarball, "ottla:earlier": earlier }))
    outputOf(await execute(["bash", script("image.sh"), ...image, process.execPath], "", env));
  const owned = stack.move();
  return {
    context: "test",
    images: { current: "ottla:current", earlier: "ottla:earlier" },
    run: (command, input) => execute(["bash", script("inside.sh"), ...command], input, env),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
