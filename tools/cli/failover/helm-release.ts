// Reads from a release's StatefulSet how to reach its brokers, and describes a pod that can.
import { UsageError } from "../usage-error.ts";
import type { ReleaseAccess } from "./helm-messages.ts";

interface Named {
  readonly name: string;
}

/** The fields that are used. */
export interface StatefulSet {
  readonly metadata: Named & { readonly namespace: string; readonly annotations?: Record<string, string> };
  readonly spec: { readonly replicas: number; readonly template: { readonly spec: PodSpec } };
}

interface PodSpec extends Record<string, unknown> {
  readonly containers: readonly Container[];
  readonly volumes: readonly Named[];
}

interface Container extends Record<string, unknown> {
  readonly image: string;
  readonly env: readonly (Named & { readonly value?: string })[];
  readonly volumeMounts: readonly Named[];
}

/** Throws UsageError if the release cannot survive a failure. */
export function releaseAccess(release: string, { metadata, spec }: StatefulSet): ReleaseAccess {
  const { env } = spec.template.spec.containers[0]!;
  const variable = (name: string): string => env.findLast((one) => one.name === name)?.value ?? "";
  const controllers = Math.min(spec.replicas, variable("KAFKA_CONTROLLER_QUORUM_VOTERS").split(",").length);
  if (controllers < 3)
    throw new UsageError(
      `the release ${release} has ${controllers} controller(s); failover needs at least 3`,
    );
  if (!spec.template.spec.shareProcessNamespace)
    throw new UsageError(`the release ${release} has a chart older than 0.5; upgrade it first`);
  const [host = ""] = variable("KAFKA_OTTLA_PEER_ADVERTISED_LISTENER").split(":");
  const ids = Array.from({ length: spec.replicas }, (_, id) => id);
  const addressOf = (id: number, portFrom: string): string =>
    `${host.replace("$(POD_NAME)", `${metadata.name}-${id}`)}:${variable(portFrom).split(":").at(-1)}`;
  const stage = metadata.annotations?.["ottla/security"];
  const ca = "/var/run/ottla/tls/ca.crt";
  const login = { tlsCa: ca, user: "admin", passwordFile: "/var/run/ottla/admin/password" };
  return {
    name: `the Helm release ${release} in the namespace ${metadata.namespace}`,
    nodes: ids.map((id) => ({ id, http: addressOf(id, "KAFKA_OTTLA_HTTP_LISTENER") })),
    flags: {
      // The partition is watched through each of these. The service's one address may lead to the victim.
      bootstrap: ids.map((id) => addressOf(id, "KAFKA_BOOTSTRAP")).join(","),
      ...((stage === "peers" || stage === "true") && login),
      ...(stage === "true" && { httpCa: ca, httpTokenFile: "/var/run/ottla/admin/metrics-token" }),
    },
  };
}

/** The arguments of kubectl that run pod-main.ts with the nodes' image and secrets, and then remove it. */
export function runArguments(name: string, set: StatefulSet): string[] {
  const { containers, volumes, securityContext, imagePullSecrets, nodeSelector, tolerations } =
    set.spec.template.spec;
  const node = containers[0]!;
  const isSecret = (volume: Named): boolean => volume.name === "tls" || volume.name === "admin";
  const container = {
    name,
    image: node.image,
    imagePullPolicy: node.imagePullPolicy,
    command: ["node", "/opt/ottla/dist/tools/cli/failover/pod-main.js"],
    stdin: true,
    stdinOnce: true,
    resources: { requests: { cpu: "100m", memory: "256Mi" }, limits: { memory: "2Gi" } },
    securityContext: node.securityContext,
    volumeMounts: node.volumeMounts.filter(isSecret),
  };
  const spec = {
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext,
    imagePullSecrets,
    nodeSelector,
    tolerations,
    containers: [container],
    volumes: volumes.filter(isSecret),
  };
  const flags = ["--stdin", "--rm", "--quiet", "--restart=Never", "--pod-running-timeout=5m"];
  return ["run", name, ...flags, `--image=${node.image}`, `--overrides=${JSON.stringify({ spec })}`];
}
