// test: the chart with `security.enabled`, and how it fits the secrets of `ottla security init` and
// cert-manager. helm-cluster.test.ts runs the secured nodes.
import { X509Certificate } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { parseProperties } from "../../base/formats/properties.ts";
import { secureSettings } from "../../services/security/secure-settings.ts";
import { connectionOf } from "../../tools/cli/options/connection.ts";
import { certificateHosts, helmFullName } from "../../tools/cli/security/init/targets.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { chart, helm, initSecrets, installed, missingHelm, Pod, rendered, template } from "./chart.ts";
import { fakeKubernetes } from "./fake-kubernetes.ts";
import { type Manifest, Manifests } from "./manifests.ts";
import { run } from "./tools.ts";

const security = { enabled: true };
const rack = { source: "none" };
/** From an open cluster to a secured one. */
const fixtures = [{}, ...["listener", "peers", ""].map((step) => ({ enabled: true, portOffset: 200, step }))];

function settingsIn(manifests: Manifests): Record<string, string> {
  const text = manifests.pod.spec.initContainers[0].env.find(
    ({ name }: Manifest) => name === "SHARED_SETTINGS",
  ).value;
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
    [{ security: { step: "listener", portOffset: 200 } }, "nothing would be protected"],
    [{ security: { enabled: true, step: "listener" } }, "set security.portOffset"],
    [{ security: { enabled: true, portOffset: 1 } }, "the port 9093; that is taken"],
    [{ security: { enabled: true, portOffset: 10 }, brokersPerNode: 2 }, "the port 9102; that is taken"],
    [
      { security: { enabled: true, portOffset: 3 }, replicas: 4, external: { enabled: true, hosts: ["a"] } },
      "open node ports",
    ],
    [{ security: fixtures[1], config: { "ottla.peer.tls.mode": "prefer" } }, "is set by the chart"],
  ])("refuses %j", (values, message) => {
    expect(template(values)).toMatchObject({ status: 1, stderr: expect.stringContaining(message) });
  });

  it("keeps each listener's addresses, ports and protocol from one step to the next", async () => {
    using scratch = temporaryFolder("ottla-chart-");
    const secrets = await initSecrets(join(scratch.path, "secrets"), ["kafka.example.org"]);
    const external = { enabled: true, hosts: ["kafka.example.org"] };
    const seen = [];
    for (const security of fixtures) {
      const manifests = rendered({ security, rack, external, networkPolicy: { enabled: true } });
      const pod = new Pod(manifests, 1, { folder: scratch.path, fields: { "status.hostIP": "10.0.0.1" } });
      pod.mountSecrets(secrets);
      expect(await pod.prepare()).toMatchObject({ status: 0, stderr: "" });
      const portOf = (name: string): number =>
        manifests.node.ports.find((one: Manifest) => one.name === name).containerPort;
      const routes = ["events-ottla", "events-ottla-external-1"]
        .flatMap((name) => manifests.one("Service", name).spec.ports)
        .map(({ port, nodePort, targetPort }) => [nodePort ?? port, portOf(targetPort)]);
      const { listeners } = pod.config();
      expect(routes).toEqual(listeners.map(({ advertisedPort, port }) => [advertisedPort, port]));
      const allowed = manifests
        .one("NetworkPolicy")
        .spec.ingress[0].ports.map(({ port }: Manifest) => portOf(port));
      expect(new Set(allowed)).toEqual(new Set([8080, ...listeners.map(({ port }) => port)]));
      seen.push(
        listeners.map(({ name, protocol, advertisedPort }) => `${name} ${protocol} ${advertisedPort}`).sort(),
      );
      // A pod of chart 0.4 that is recreated before its turn gets the next step's ConfigMap.
      expect(manifests.one("ConfigMap", "events-ottla-config")).toEqual(
        rendered().one("ConfigMap", "events-ottla-config"),
      );
    }
    const open = ["EXTERNAL PLAINTEXT 32093", "PLAINTEXT PLAINTEXT 9092"];
    const secured = ["INSIDE SASL_SSL 9292", "OUTSIDE SASL_SSL 32293"];
    const both = [...open, ...secured].sort();
    expect(seen).toEqual([open, both, both, secured]);
  });

  it.each<[object, object, string | null, object?]>([
    [fixtures[0]!, fixtures[1]!, null],
    [fixtures[1]!, fixtures[2]!, null],
    [fixtures[2]!, fixtures[3]!, null],
    [fixtures[3]!, fixtures[2]!, null],
    [security, security, null],
    [{}, security, "go to security.step=listener next"],
    [security, {}, "--replicas=0"],
    [fixtures[1]!, fixtures[3]!, "go to security.step=peers next"],
    [fixtures[2]!, security, "portOffset=200"],
    [fixtures[1]!, fixtures[2]!, "rollout status", { status: { updatedReplicas: 2 } }],
    [fixtures[1]!, fixtures[0]!, null, { status: { updatedReplicas: 1 } }],
    [{}, security, null, { spec: { replicas: 0 } }],
  ])("upgrades running nodes from %j to %j, or refuses with: %s", async (from, to, refusal, state) => {
    await using kubernetes = await fakeKubernetes();
    const running = {
      ...rendered({ security: from }).one("StatefulSet"),
      status: { updatedReplicas: 3 },
      ...state,
    };
    const owner = { "meta.helm.sh/release-name": "events", "meta.helm.sh/release-namespace": "streams" };
    running.metadata.annotations = { ...running.metadata.annotations, ...owner };
    kubernetes.objects.set("/apis/apps/v1/namespaces/streams/statefulsets/events-ottla", running);
    const expected = refusal === null ? { status: 0 } : { stderr: expect.stringContaining(refusal) };
    expect(await installed(kubernetes, { security: to })).toMatchObject(expected);
  });
});
