// `ottla security init`: writes everything that a secured cluster needs, in the form that Compose,
// the Helm chart or plain machines take it. Running it again renews the nodes' certificate.
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { formatProperties } from "../../../../base/formats/properties.ts";
import { typedCommand } from "../../../../base/shell-command.ts";
import { ottlaCommand } from "../../output/ottla-command.ts";
import { UsageError } from "../../usage-error.ts";
import { javaProperties, kubernetesSecret, nodeSettings } from "./file-texts.ts";
import { type Secrets, SecretsFolder } from "./secrets-folder.ts";
import {
  bootstrapOf,
  type CaStep,
  certificateHosts,
  helmFullName,
  helmRelease,
  mergeTarget,
  type Target,
  targetKinds,
} from "./targets.ts";

/** Where a node finds the contents of node/. The image reads server.properties from the first. */
const nodePaths = { compose: "/mnt/shared/config", machines: "/etc/ottla/security" };

const afterCaStep: Readonly<Record<CaStep, string>> = {
  trust: "Give every client the new ca.pem. Once all nodes and clients have it, run --replace-ca sign.",
  sign: "Once all nodes have the new certificate, run --replace-ca finish.",
  finish: "Give every client the new ca.pem, which no longer holds the old CA.",
};

export interface InitResult {
  readonly folder: string;
  readonly for: Target["for"];
  readonly isRenewal: boolean;
  readonly hosts: readonly string[];
  readonly expires: string;
  /** What to do next, as lines for a terminal. */
  readonly next: readonly string[];
}

/** Throws UsageError. */
export async function initSecurity(
  path: string,
  given: Partial<Target>,
  { days, caStep }: { days: number; caStep?: CaStep | undefined },
): Promise<InitResult> {
  const before = readTarget(resolve(path));
  if (before === null && caStep !== undefined)
    throw new UsageError(`--replace-ca: ${resolve(path)} has no CA; name the folder of the first run`);
  const target = mergeTarget(before, given);
  const hosts = certificateHosts(target);
  const bootstrap = bootstrapOf(target);
  const folder = new SecretsFolder(path);
  const isRenewal = existsSync(folder.at("ca.pem"));
  folder.write("setup.json", `${JSON.stringify(target, null, 2)}\n`);
  const trustedBefore = isRenewal ? readFileSync(folder.at("ca.pem"), "utf8") : null;
  const secrets = await folder.issue({ hosts, days, bootstrap, caStep });
  if (target.for === "helm") writeHelmFiles(folder, secrets, target);
  else writeNodeFolder(folder, secrets, target.for);
  const next = nextSteps(folder, target, isRenewal);
  if (caStep === "finish" && secrets.trusted === trustedBefore) {
    next.push(
      "ca.pem held only the current CA, so none was dropped. To replace it, start with --replace-ca trust.",
    );
  } else if (caStep !== undefined) next.push(afterCaStep[caStep]);
  const expires = secrets.expires.toISOString();
  if (secrets.endsWithAuthority && caStep === undefined) {
    next.push(
      `The CA in ${folder.at("ca.key")} expires on ${expires.slice(0, 10)}, and no renewal lasts longer. ` +
        "Replace it before then, starting with --replace-ca trust.",
    );
  }
  return { folder: folder.path, for: target.for, isRenewal, hosts, expires, next };
}

/** Null for a missing or empty folder. Somebody else's is refused, because its mode would change. */
function readTarget(path: string): Target | null {
  if (!existsSync(path)) return null;
  if (!statSync(path).isDirectory()) throw new UsageError(`${path} is a file; name a new or empty folder`);
  const file = join(path, "setup.json");
  if (!existsSync(file)) {
    if (readdirSync(path).every((name) => name === "setup.json.new")) return null;
    throw new UsageError(`${path} holds files that this command did not write; name a new or empty folder`);
  }
  try {
    const target = JSON.parse(readFileSync(file, "utf8")) as Target;
    if (targetKinds.includes(target.for) && Array.isArray(target.hosts)) return target;
  } catch {
    // Reported below.
  }
  throw new UsageError(`${file} is damaged, or is another program's; restore it or name another folder`);
}

function writeNodeFolder(folder: SecretsFolder, secrets: Secrets, kind: keyof typeof nodePaths): void {
  const at = nodePaths[kind];
  const { node, trusted, password } = secrets;
  const files: Record<string, string> = {
    // Before the certificate, which may be from a CA that was just added.
    "ca.pem": trusted,
    "node.pem": `${node.key}${node.certificate}`,
    "admin.password": `${password}\n`,
    "http-tokens": `metrics=${folder.secret("metrics.token")}\n`,
  };
  // A renewal keeps the user's edits.
  if (!existsSync(folder.at("node/server.properties"))) {
    files["server.properties"] = formatProperties({
      ...nodeSettings(at),
      "ottla.http.tls": "true",
      "ottla.http.token.file": `${at}/http-tokens`,
    });
  }
  if (kind === "compose") {
    const bootstrap = "ottla-1:19092,ottla-2:19092,ottla-3:19092";
    files["client.properties"] = javaProperties({ bootstrap, caFile: `${at}/ca.pem`, password });
    // For the console's container.
    files["metrics.token"] = `${folder.secret("metrics.token")}\n`;
  }
  // The containers' user is not this user, so it must be able to read what is mounted. Other users of this
  // machine cannot get past the parent folder.
  const isMounted = kind === "compose";
  mkdirSync(folder.at("node"), { recursive: true });
  chmodSync(folder.at("node"), isMounted ? 0o755 : 0o700);
  for (const [name, text] of Object.entries(files))
    folder.write(`node/${name}`, text, isMounted ? 0o644 : 0o600);
}

function writeHelmFiles(folder: SecretsFolder, { node, trusted, password }: Secrets, target: Target): void {
  const helm = helmRelease(target);
  const { namespace } = helm;
  const name = helmFullName(helm);
  const tls = { "tls.crt": node.certificate, "tls.key": node.key, "ca.crt": trusted };
  const admin = { password, "metrics-token": folder.secret("metrics.token") };
  folder.write(
    "tls-secret.yaml",
    kubernetesSecret({ name: `${name}-tls`, namespace, type: "kubernetes.io/tls" }, tls),
  );
  folder.write(
    "admin-secret.yaml",
    kubernetesSecret({ name: `${name}-admin`, namespace, type: "Opaque" }, admin),
  );
}

function nextSteps(folder: SecretsFolder, target: Target, isRenewal: boolean): string[] {
  const command = (...words: string[]): string => `  ${typedCommand(words)}`;
  const client = typedCommand(["--command-config", folder.at("client.properties")]);
  const status = `  ${ottlaCommand(`cluster status --wait 60 ${client}`)}`;
  if (target.for === "helm") {
    const { release, namespace, clusterDomain } = helmRelease(target);
    const apply = ["kubectl", "apply", "-f", folder.at("tls-secret.yaml")];
    if (isRenewal) return ["Update the secret; the nodes reload it without a restart:", command(...apply)];
    const values = ["security.enabled=true"];
    if (target.clusterDomain !== undefined) values.push(`clusterDomain=${clusterDomain}`);
    return [
      "Create the secrets and install the chart:",
      command("kubectl", "create", "namespace", namespace),
      command(...apply, "-f", folder.at("admin-secret.yaml")),
      command("helm", "install", release, "deploy/helm/ottla", "-n", namespace, "--set", values.join(",")),
    ];
  }
  if (target.for === "compose") {
    if (isRenewal) return ["Running nodes reload it without a restart."];
    return [
      "Start the cluster and check it:",
      command("export", `OTTLA_SECRETS=${folder.path}`),
      "  docker compose -f deploy/compose.yaml -f deploy/compose.secure.yaml up -d --build",
      status,
    ];
  }
  const copy = `Copy the contents of ${folder.at("node")} to ${nodePaths.machines} on each node`;
  if (isRenewal) return [`${copy}; they reload it without a restart.`];
  return [
    `${copy}, for the node's user.`,
    "Add its server.properties to the node's settings, and map client listeners to SASL_SSL and the",
    "controller listener to SSL in listener.security.protocol.map. Start the nodes and check them:",
    status,
  ];
}
