// test: the chart with `security.enabled`, and how it fits the secrets of `ottla security init` and
// cert-manager. helm-cluster.test.ts runs the secured nodes.
import { X509Certificate } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { parseProperties } from "../../base/formats/properties.ts";
import { connectionOf } from "../../cli/commands/connection.ts";
import { certificateHosts, helmFullName } from "../../cli/setup/targets.ts";
import { secureSettings } from "../../services/security/secure-settings.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { chart, helm, initSecrets, installed, missingHelm, Pod, rendered, template } from "./chart.ts";
import { fakeKubernetes } from "./fake-kubernetes.ts";
import { Manifests } from "./manifests.ts";
import { run } from "./tools.ts";

const security = { enabled: true };
const rack = { source: "none" };

function settingsIn(manifests: Manifests): Record<string, string> {
  const text = manifests.one("ConfigMap", "events-ottla-config").data["server.properties"];
  return Object.fromEntries(parseProperties(text).map(({ name, value }) => [name, value]));
}

describe("the secured chart", { ...skipWhen(missingHelm), timeout: 60_000 }, () => {
  it("secures every listener, with a certificate for every advertised name", async () => {
    using scratch = temporaryFolder("ottla-chart-");
    const secrets = await initSecrets(join(scratch.path, "secrets"), ["kafka.example.org"]);
    const external = { enabled: true, hosts: ["kafka.example.org"] };
    const metrics = { serviceMonitor: { enabled: true } };
    const manifests = rendered({ security, rack, external, metrics, replicas: 5 });
    const pod = new Pod(manifests, 4, { folder: scratch.path, fields: { "status.hostIP": "10.0.0.1" } });
    pod.mountSecrets(secrets);
    expect(await pod.prepare()).toMatchObject({ status: 0, stderr: "" });
    const { listeners, peerAdvertised, voters } = pod.config();
    expect(listeners.map(({ protocol }) => protocol)).toEqual(["SASL_SSL", "SASL_SSL"]);
    const environment = pod.environment();
    expect(environment.KAFKA_LISTENER_SECURITY_PROTOCOL_MAP).toContain("CONTROLLER:SSL");

    const [{ tlsConfig, authorization }] = manifests.one("ServiceMonitor").spec.endpoints;
    for (const { name, key } of [tlsConfig.ca.secret, authorization.credentials])
      expect(secrets.one("Secret", name).data).toHaveProperty([key]);
    const certificate = new X509Certificate(readFileSync(pod.at("/var/run/ottla/tls/tls.crt")));
    const hosts = [
      ...listeners.map(({ advertisedHost }) => advertisedHost),
      ...[peerAdvertised, ...voters].map(({ host }) => host),
      environment.KAFKA_BOOTSTRAP!.split(":")[0]!,
      environment.METRICS_SERVER_NAME!,
      tlsConfig.serverName,
    ];
    expect(hosts.filter((host) => certificate.checkHost(host) === undefined)).toEqual([]);
  });

  it("gives the pod's command line any password, and names a missing key", async () => {
    using scratch = temporaryFolder("ottla-chart-");
    const pod = new Pod(rendered({ security, rack }), 0, { folder: scratch.path });
    pod.mountSecrets(await initSecrets(join(scratch.path, "secrets")));
    const password = 'a "quoted" \\ pässword;';
    pod.write("/var/run/ottla/admin/password", `${password}\n`);
    expect((await pod.prepare()).stdout).not.toContain("quoted");
    const commandConfig = pod.at(pod.environment().OTTLA_COMMAND_CONFIG!);
    expect(connectionOf({ bootstrap: "a:1", commandConfig }).sasl).toMatchObject({ password });
    rmSync(pod.at("/var/run/ottla/admin/metrics-token"));
    expect(await pod.prepare()).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('"metrics-token"'),
    });
  });

  it("has the settings of a secure cluster, and lets config name more super users", () => {
    expect(settingsIn(rendered({ security }))).toMatchObject(secureSettings);
    const config = { "super.users": "User:admin;User:ops", "auto.create.topics.enable": false };
    expect(settingsIn(rendered({ security, config }))).toMatchObject({
      "super.users": "User:admin;User:ops",
      "auto.create.topics.enable": "false",
    });
  });

  it("asks cert-manager for the names that security init would", () => {
    const hosts = ["a.example.org", "10.0.0.7", "fd00::7"];
    const issuerRef = { name: "private-ca", kind: "ClusterIssuer" };
    const values = {
      security: { enabled: true, issuerRef, tlsSecret: "own" },
      external: { enabled: true, hosts },
    };
    const manifests = rendered(values);
    const { spec } = manifests.one("Certificate");
    const wanted = certificateHosts({ for: "helm", release: "events", namespace: "streams", hosts });
    expect([...spec.dnsNames, ...spec.ipAddresses].sort()).toEqual(wanted.sort());
    expect(spec).toMatchObject({ issuerRef, secretName: "own", ipAddresses: hosts.slice(1) });
    expect(JSON.stringify(manifests.pod.spec.volumes)).toContain('"secretName":"own"');
    expect(rendered({ security }).ofKind("Certificate")).toEqual([]);
  });

  it.each(["ottla", "my-ottla-2", "a".repeat(39)])(
    "has the name that security init expects for %s",
    (release) => {
      const manifests = new Manifests(
        run(helm!, ["template", release, chart, "--kube-version=1.34.0"]).stdout,
      );
      const expected = helmFullName({ release, namespace: "", clusterDomain: "" });
      expect(manifests.one("StatefulSet").metadata.name).toBe(expected);
    },
  );

  it.each([
    [{ security: { tlsSecret: "own" } }, "nothing would be protected"],
    [{ security, external: { enabled: true } }, "external.hosts is empty"],
    [{ security, config: { "authorizer.class.name": "" } }, "authorizer.class.name is set by the chart"],
    [{ security: { enabled: true, issuerRef: { kind: "Issuer" } } }, "name"],
  ])("refuses %j", (values, message) => {
    expect(template(values)).toMatchObject({ status: 1, stderr: expect.stringContaining(message) });
  });

  it.each([true, false])("does not switch security to %s under running nodes", async (enabled) => {
    await using kubernetes = await fakeKubernetes();
    const running = rendered({ security: { enabled: !enabled } }).one("StatefulSet");
    const owner = { "meta.helm.sh/release-name": "events", "meta.helm.sh/release-namespace": "streams" };
    running.metadata.annotations = { ...running.metadata.annotations, ...owner };
    kubernetes.objects.set("/apis/apps/v1/namespaces/streams/statefulsets/events-ottla", running);
    expect((await installed(kubernetes, { security: { enabled } })).stderr).toContain("--replicas=0");
    expect((await installed(kubernetes, { security: { enabled: !enabled } })).status).toBe(0);
    running.spec.replicas = 0;
    expect((await installed(kubernetes, { security: { enabled } })).status).toBe(0);
  });
});
