// test: which upgrades the chart refuses, and what pods keep during one. test/kubernetes runs them for real.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { root } from "../support/tidy/source-tree.ts";
import { chart, installed, missingHelm, Pod, rendered, runToEnd, type Values } from "./chart.ts";
import { fakeKubernetes } from "./fake-kubernetes.ts";
import { Manifests } from "./manifests.ts";

const changed = { config: { "num.partitions": 6 } };
const owner = { "meta.helm.sh/release-name": "events", "meta.helm.sh/release-namespace": "streams" };

/** Upgrades a default release in which the pods `down` are not ready. */
async function upgrade(values: Values, down: readonly number[] = []) {
  await using kubernetes = await fakeKubernetes();
  const set = rendered().one("StatefulSet");
  set.metadata.annotations = owner;
  kubernetes.objects.set("/apis/apps/v1/namespaces/streams/statefulsets/events-ottla", set);
  for (const ordinal of [0, 1, 2]) {
    const status = { conditions: [{ type: "Ready", status: down.includes(ordinal) ? "False" : "True" }] };
    const pod = { apiVersion: "v1", kind: "Pod", ...set.spec.template, status };
    kubernetes.objects.set(`/api/v1/namespaces/streams/pods/events-ottla-${ordinal}`, pod);
  }
  return await installed(kubernetes, values);
}

async function settingsOf(values: Values): Promise<string> {
  using scratch = temporaryFolder("ottla-chart-");
  const pod = new Pod(rendered({ ...values, rack: { source: "none" } }), 0, { folder: scratch.path });
  await pod.prepare();
  return readFileSync(pod.at("/mnt/shared/config/server.properties"), "utf8");
}

describe("an upgrade", skipWhen(missingHelm), () => {
  it.each([0, 1])("does not stop a ready pod while pod %i is down", async (down) => {
    const reason = `events-ottla-${down} is not ready, and this upgrade would stop events-ottla-${down + 1}`;
    expect((await upgrade(changed, [down])).stderr).toContain(reason);
  });

  it.each<[string, Values, number[]]>([
    ["all pods are ready", changed, []],
    ["it replaces the broken pod first", changed, [2]],
    ["the whole cluster is down", changed, [0, 1, 2]],
    ["it only adds pods", { replicas: 4 }, [0]],
    ["it holds back all pods", { ...changed, updateStrategy: { partition: 3 } }, [0]],
    ["the operator deletes the pods", { ...changed, updateStrategy: { type: "OnDelete" } }, [0]],
    ["the checks are off", { ...changed, upgradeChecks: false }, [0]],
    ["the volumes' size is only spelled differently", { persistence: { size: "20480Mi" } }, []],
  ])("is accepted if %s", async (_, values, down) => {
    expect(await upgrade(values, down)).toMatchObject({ status: 0 });
  });

  it("removes the ConfigMap of chart 0.4 once no pod needs it", async () => {
    const { manifests } = await upgrade({});
    expect(new Manifests(manifests).one("ConfigMap").metadata.name).toBe("events-ottla-cluster");
  });

  it.each<Values>([
    { external: { enabled: true }, brokersPerNode: "auto" },
    { security: { enabled: true, step: "listener", portOffset: 200 }, schemaRegistry: { enabled: true } },
    {
      security: { enabled: true },
      external: { enabled: true, hosts: ["a.example.org"] },
      listenAddress: "::",
    },
    { replicas: 1, controllers: 1 },
  ])("finds the settings of %j valid, even before the secrets exist", async (values) => {
    using scratch = temporaryFolder("ottla-chart-");
    const manifests = rendered(values);
    const env = manifests.environment(manifests.one("Job").spec.template.spec.containers[0], 0);
    const file = join(scratch.path, "config");
    writeFileSync(file, env.SHARED_SETTINGS!);
    const args = [join(root, "bin/ottla.mjs"), "container", "--check", "--config", file];
    expect(await runToEnd(process.execPath, args, env)).toMatchObject({ status: 0, stderr: "" });
  });
});

describe("a node's pod", skipWhen(missingHelm), () => {
  it("mounts no ConfigMap that an upgrade could change", () => {
    expect(JSON.stringify(rendered().pod)).not.toContain("events-ottla-config");
  });

  it("has settings and scripts that Kubernetes does not expand", async () => {
    const password = `$(NODE_NUMBER) $$ "a": #ü`;
    expect(await settingsOf({ config: { "ssl.key.password": password } })).toContain(`=${password}\n`);
    for (const name of readdirSync(join(chart, "files")).filter((file) => file.endsWith(".mjs")))
      expect(readFileSync(join(chart, "files", name), "utf8")).not.toMatch(/\$[($]/);
  });

  it("opens its metrics unless its own settings secure it", async () => {
    expect(await settingsOf({})).toContain("ottla.http.allow.anonymous=true");
    expect(await settingsOf({ config: { "authorizer.class.name": "a" } })).not.toContain("anonymous");
    const extraEnv = [{ name: "KAFKA_OTTLA_HTTP_TLS", value: "true" }];
    expect(await settingsOf({ extraEnv })).not.toContain("anonymous");
  });
});
