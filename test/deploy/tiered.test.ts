// test: tiered storage in the Compose files, the images and the chart.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { resolveConfig } from "../../services/config/node-config.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { missingHelm, Pod, rendered, template, type Values } from "./chart.ts";
import type { Manifest } from "./manifests.ts";

const folder = "/var/lib/ottla-remote";
const textOf = (name: string): string =>
  readFileSync(new URL(`../../deploy/${name}`, import.meta.url), "utf8");
/** With the default of each variable. */
const deployed = (name: string): Manifest =>
  parse(textOf(name).replaceAll(/\$\{\w+:-([^}]*)\}/g, "$1"), { merge: true });

it("Compose gives every node the same volume as its store", () => {
  const { services, volumes } = deployed("compose.tiered.yaml");
  const nodes = Object.keys(deployed("compose.yaml").services).filter((name) => name !== "console");
  expect(Object.keys(services)).toEqual(nodes);
  expect(volumes).toEqual({ remote: null });
  for (const node of nodes) {
    expect(services[node].volumes).toEqual([`remote:${folder}`]);
    const { KAFKA_OTTLA_REMOTE_URL } = services[node].environment;
    const { values } = resolveConfig({ environment: { KAFKA_NODE_ID: "1", KAFKA_OTTLA_REMOTE_URL } });
    expect(values.need("ottla.remote.url")).toBe(folder);
  }
});

it.each(["Dockerfile", "installed.Dockerfile"])("%s has the S3 SDK, and a folder for that volume", (name) => {
  expect(textOf(name)).toContain("@aws-sdk/client-s3");
  expect(textOf(name)).toMatch(new RegExp(`mkdir .*${folder}[^]*chown .*1000:1000 .*${folder}`));
});

describe("tiered storage in the chart", { ...skipWhen(missingHelm), timeout: 60_000 }, () => {
  async function nodeOf(tieredStorage: object, others: Values = {}) {
    using scratch = temporaryFolder("ottla-helm-tiered-");
    const manifests = rendered({ tieredStorage, rack: { source: "none" }, ...others });
    const pod = new Pod(manifests, 0, { folder: scratch.path });
    expect(await pod.prepare()).toMatchObject({ status: 0 });
    return { manifests, url: pod.config().values.need("ottla.remote.url") };
  }

  it("is off without values, also in a release that lacks them", () => {
    const clusterId = "5L6g3nShT-eMCtK--X86sw";
    const { pod } = rendered({ clusterId });
    expect(JSON.stringify(pod)).not.toMatch(/remote|envFrom/);
    expect(rendered({ clusterId, tieredStorage: null }).pod).toEqual(pod);
  });

  it("takes a bucket, and its keys from a secret", async () => {
    const given = { url: "s3://lake/$(POD_NAME)", credentialsSecret: "keys" };
    const { manifests, url } = await nodeOf(given, { config: { "log.local.retention.ms": 3_600_000 } });
    expect(url).toBe(given.url);
    expect(manifests.node.envFrom).toEqual([{ secretRef: { name: "keys" } }]);
  });

  it("mounts a shared claim, and has no probe that a failing store would fail", async () => {
    const { manifests, url } = await nodeOf({ existingClaim: "shared" });
    const { volumeMounts, startupProbe, livenessProbe, readinessProbe } = manifests.node;
    const { name } = volumeMounts.find(({ mountPath }: Manifest) => mountPath === url);
    expect(manifests.pod.spec.volumes).toContainEqual({
      name,
      persistentVolumeClaim: { claimName: "shared" },
    });
    const paths = [startupProbe, livenessProbe, readinessProbe].map(({ httpGet }) => httpGet.path);
    expect(paths).toEqual(["/livez", "/livez", "/readyz"]);
  });

  it.each<[Values, string]>([
    [{ tieredStorage: { url: "s3://lake", existingClaim: "shared" } }, "not both"],
    [{ tieredStorage: { url: "/tmp/unshared" } }, "tieredStorage/url"],
    [{ tieredStorage: { credentialsSecret: "keys" } }, "needs tieredStorage.url"],
    [{ tieredStorage: { url: "s3://lake" }, config: { "ottla.remote.url": "s3://pond" } }, "remove it"],
  ])("refuses %j", (values, text) => expect(template(values).stderr).toContain(text));
});
