// test: a fake Kubernetes API for helm and the chart's init container, with versions, kinds and some
// objects. Everything else is not found.
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Manifest } from "./manifests.ts";

const kinds: Readonly<Record<string, readonly [name: string, kind: string, namespaced: boolean][]>> = {
  v1: [
    ["configmaps", "ConfigMap", true],
    ["services", "Service", true],
    ["serviceaccounts", "ServiceAccount", true],
    ["secrets", "Secret", true],
    ["pods", "Pod", true],
    ["nodes", "Node", false],
  ],
  "apps/v1": [
    ["statefulsets", "StatefulSet", true],
    ["deployments", "Deployment", true],
  ],
  "batch/v1": [["jobs", "Job", true]],
  "policy/v1": [["poddisruptionbudgets", "PodDisruptionBudget", true]],
  "rbac.authorization.k8s.io/v1": [
    ["clusterroles", "ClusterRole", false],
    ["clusterrolebindings", "ClusterRoleBinding", false],
  ],
};

function group(groupVersion: string) {
  const [name] = groupVersion.split("/");
  const version = { groupVersion, version: "v1" };
  return { name, versions: [version], preferredVersion: version };
}

function discovery(path: string): unknown {
  if (path === "/version") return { major: "1", minor: "34", gitVersion: "v1.34.0" };
  if (path === "/api") return { kind: "APIVersions", versions: ["v1"] };
  if (path === "/apis")
    return {
      kind: "APIGroupList",
      groups: Object.keys(kinds)
        .filter((one) => one !== "v1")
        .map(group),
    };
  const groupVersion = /^\/apis?\/(v1|[^/]+\/v1)$/.exec(path)?.[1];
  const found = groupVersion === undefined ? undefined : kinds[groupVersion];
  if (found === undefined) return undefined;
  const resources = found.map(([name, kind, namespaced]) => ({
    name,
    kind,
    namespaced,
    singularName: kind.toLowerCase(),
    verbs: ["get", "create", "list"],
  }));
  return { kind: "APIResourceList", groupVersion, resources };
}

export interface FakeKubernetes extends AsyncDisposable {
  readonly url: string;
  /** Objects by path. A number is the status of the response. */
  readonly objects: Map<string, Manifest | number>;
  /** The path and token of each request for an object. */
  readonly requests: { path: string; authorization: string | undefined }[];
}

export async function fakeKubernetes(): Promise<FakeKubernetes> {
  const objects = new Map<string, Manifest | number>();
  const requests: { path: string; authorization: string | undefined }[] = [];
  const server = createServer((request, response) => {
    const { pathname: path } = new URL(request.url!, "http://kubernetes");
    const known = discovery(path);
    if (known === undefined) requests.push({ path, authorization: request.headers.authorization });
    const found =
      known ??
      objects.get(path) ??
      (path.endsWith("/secrets") ? { kind: "SecretList", apiVersion: "v1", items: [] } : 404);
    const status = typeof found === "number" ? found : 200;
    const reason = status === 404 ? "NotFound" : "Other";
    const body =
      status === 200 ? found : { kind: "Status", apiVersion: "v1", status: "Failure", code: status, reason };
    response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    objects,
    requests,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
