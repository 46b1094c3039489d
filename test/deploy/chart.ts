// test: renders the Helm chart with helm, and reads what a pod's node would do: its environment and its
// settings file, resolved by Ottla's configuration.
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type NodeConfig, resolveConfig } from "../../services/config/node-config.ts";
import { initSecurity } from "../../tools/cli/security/init/init.ts";
import type { FakeKubernetes } from "./fake-kubernetes.ts";
import { type Manifest, Manifests } from "./manifests.ts";
import { type Ran, run, tool } from "./tools.ts";

export const chart = fileURLToPath(new URL("../../deploy/helm/ottla", import.meta.url));
export const helm = tool("helm");
export const missingHelm: string | null =
  helm === null ? "helm is missing (bash deploy/ci/helm.sh builds it)" : null;
const kubernetes = "1.34.0";

export type Values = Readonly<Record<string, unknown>>;

/** Renders the chart with these values. JSON is valid YAML. */
export function template(values: Values = {}, args: readonly string[] = []): Ran {
  const input = JSON.stringify(values);
  const fixed = ["--namespace", "streams", "--kube-version", kubernetes, "--values", "-"];
  return run(helm!, ["template", "events", chart, ...fixed, ...args], { input });
}

export function rendered(values: Values = {}): Manifests {
  const { status, stdout, stderr } = template(values);
  if (status !== 0) throw new Error(`helm template ended with ${status}: ${stderr}`);
  return new Manifests(stdout);
}

/** Runs `ottla security init` for the release that `template` renders, and returns its secrets. */
export async function initSecrets(folder: string, hosts: readonly string[] = []): Promise<Manifests> {
  await initSecurity(folder, { for: "helm", release: "events", namespace: "streams", hosts }, { days: 1 });
  const files = ["tls-secret.yaml", "admin-secret.yaml"];
  return new Manifests(files.map((name) => readFileSync(join(folder, name), "utf8")).join("---\n"));
}

/** The manifests and the notes of an install into this Kubernetes. */
export async function installed(kubernetes: FakeKubernetes, values: Values) {
  const folder = mkdtempSync(join(tmpdir(), "ottla-values-"));
  try {
    const file = join(folder, "values.yaml");
    writeFileSync(file, JSON.stringify(values));
    const args = ["install", "events", chart, "--dry-run=server", "--namespace", "streams"];
    args.push("--kube-apiserver", kubernetes.url, "--disable-openapi-validation", "--values", file);
    const { status, stdout, stderr } = await runToEnd(helm!, args, { HOME: folder });
    const [text = "", notes = ""] = stdout.split("\nNOTES:\n");
    const manifests = text.slice(text.indexOf("MANIFEST:\n") + "MANIFEST:\n".length);
    return { status, stderr, manifests, notes };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Runs a program without blocking this process, which may serve its requests. */
export function runToEnd(
  program: string,
  args: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<Ran> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { env: { PATH: process.env.PATH, ...env } });
    let stdout = "";
    let stderr = "";
    child.stdout.on("data", (text) => (stdout += text));
    child.stderr.on("data", (text) => (stderr += text));
    child.once("error", reject);
    child.once("close", (status) => resolve({ status, stdout, stderr }));
  });
}

/** A pod whose volumes are in `folder`, with the same paths as in the pod. */
export class Pod {
  readonly #manifests: Manifests;
  readonly #ordinal: number;
  readonly #folder: string;
  readonly #fields: Readonly<Record<string, string>>;

  constructor(
    manifests: Manifests,
    ordinal: number,
    at: { folder: string; fields?: Readonly<Record<string, string>> },
  ) {
    this.#manifests = manifests;
    this.#ordinal = ordinal;
    this.#folder = at.folder;
    this.#fields = at.fields ?? {};
    mkdirSync(this.at("/mnt/shared/config"), { recursive: true });
  }

  /** The path on this machine for a path of the pod. */
  at(path: string): string {
    return join(this.#folder, String(this.#ordinal), path);
  }

  write(path: string, text: string): void {
    mkdirSync(join(this.at(path), ".."), { recursive: true });
    writeFileSync(this.at(path), text);
  }

  /** Fills the node's secret volumes, as the kubelet does. */
  mountSecrets(secrets: Manifests): void {
    const volumes = this.#volumes();
    for (const { name, mountPath } of this.#manifests.node.volumeMounts) {
      const secretName = volumes[name]?.secret?.secretName;
      if (secretName === undefined) continue;
      for (const [key, value] of Object.entries(secrets.one("Secret", secretName).data))
        this.write(`${mountPath}/${key}`, Buffer.from(String(value), "base64").toString());
    }
  }

  #volumes(): Record<string, Manifest> {
    const { volumes } = this.#manifests.pod.spec;
    return Object.fromEntries(volumes.map((one: Manifest) => [one.name, one]));
  }

  /** Runs the init container. `overrides`: environment variables for this machine instead of Kubernetes. */
  async prepare(overrides: Readonly<Record<string, string>> = {}): Promise<Ran> {
    const [container] = this.#manifests.pod.spec.initContainers;
    const env = this.#manifests.environment(container, this.#ordinal, this.#fields);
    // The fake API uses plain HTTP.
    delete env.NODE_EXTRA_CA_CERTS;
    for (const name of ["SETTINGS", "API_TOKEN_FILE", "ADMIN_SECRET", "CA_FILE"])
      if (env[name] !== undefined) env[name] = this.at(env[name]);
    const [program, ...args] = container.command;
    if (program !== "node") throw new Error(`the init container runs ${program}`);
    return await runToEnd(process.execPath, args, { ...env, ...overrides });
  }

  environment(): Record<string, string> {
    return this.#manifests.environment(this.#manifests.node, this.#ordinal, this.#fields);
  }

  /** The node's configuration. The image uses CLUSTER_ID for cluster.id, and reads the settings file. */
  config(): NodeConfig {
    const name = "/mnt/shared/config/server.properties";
    const { CLUSTER_ID, ...env } = this.environment();
    return resolveConfig({
      file: { name, text: readFileSync(this.at(name), "utf8") },
      environment: { ...env, KAFKA_CLUSTER_ID: CLUSTER_ID },
    });
  }
}
