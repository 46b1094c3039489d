// test: the Helm chart, rendered by helm: the configuration of each pod's node as Ottla resolves it, the
// agreement of services, selectors, ports and probes, and the errors for wrong values. Skipped, with a
// message, without helm (deploy/ci/helm.sh builds it).
import { describe, expect, it } from "vitest";
import { allSettings, environmentName } from "../../services/config/values.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { chart, helm, installed, missingHelm, Pod, rendered, template, type Values } from "./chart.ts";
import { fakeKubernetes } from "./fake-kubernetes.ts";
import { type Manifest, Manifests, picks } from "./manifests.ts";
import { run, tool } from "./tools.ts";

const missingCheck =
  tool("kubernetes-check") === null ? "kubernetes-check is missing (bash deploy/ci/helm.sh builds it)" : null;
const outside: Values = { external: { enabled: true } };
const balancers: Values = {
  external: {
    enabled: true,
    type: "LoadBalancer",
    hosts: ["a.example.org", "b.example.org", "c.example.org"],
  },
};
const volumeMounts = [{ name: "notes", mountPath: "/notes" }];
const extras: Values = {
  extraVolumes: [{ name: "notes", emptyDir: {} }],
  extraVolumeMounts: volumeMounts,
  extraInitContainers: [{ name: "write", image: "notes", volumeMounts }],
  extraContainers: [{ name: "read", image: "notes", volumeMounts }],
};
const everything: Values = {
  ...extras,
  connect: { ...extras, enabled: true, tlsSecret: "workers", config: { "session.timeout.ms": 1_000_000 } },
  backup: { enabled: true, url: "s3://a/b", credentialsSecret: "s3", prune: { schedule: "@daily" } },
  ...balancers,
  clusterId: "AAAAAAAAAAAAAAAAAAAAAQ",
  config: {
    "num.partitions": 6,
    "log.retention.bytes": 107374182400,
    "unclean.leader.election.enable": false,
  },
  extraEnv: [{ name: "KAFKA_OTTLA_LOG_LEVEL", value: "debug" }],
  metrics: { annotations: true, serviceMonitor: { enabled: true, labels: { release: "prometheus" } } },
  networkPolicy: { enabled: true },
  mirror: { enabled: true, from: "old:9092", fromSecret: "old", extraEnv: [{ name: "A", value: "b" }] },
  console: { enabled: true, allowedHosts: ["console.example.org"] },
  image: { repository: "registry.example.org/ottla", tag: "1.2.3", pullSecrets: [{ name: "pull" }] },
  service: { annotations: { a: "b" } },
  persistence: { storageClass: "fast", annotations: { a: "b" } },
  antiAffinity: "preferred",
  nodeSelector: { disk: "ssd" },
  tolerations: [{ key: "dedicated", operator: "Exists" }],
  priorityClassName: "high",
  podAnnotations: { a: "b" },
  podLabels: { team: "streams" },
  rack: { source: "pod" },
};
const small: Values = {
  replicas: 1,
  controllers: 1,
  persistence: { enabled: false },
  podDisruptionBudget: { enabled: false },
  antiAffinity: "none",
  rack: { source: "none" },
  serviceAccount: { create: false },
};
const several: Readonly<Record<string, Values>> = {
  "as it is": {},
  "outside by node ports": outside,
  "outside by load balancers": balancers,
  everything,
  "while it is secured": { ...everything, security: { enabled: true, step: "peers", portOffset: 200 } },
  small,
  "five nodes, three voters": { replicas: 5 },
  "a broker per core": { ...everything, brokersPerNode: "auto" },
  "on IPv6": { listenAddress: "::" },
  "least privilege": {
    ...everything,
    connect: { enabled: true },
    security: { enabled: true, leastPrivilege: true, issuerRef: { name: "private-ca" } },
  },
  secured: { ...everything, security: { enabled: true, issuerRef: { name: "private-ca" } } },
};

/** The labels of the first pod. */
const labelsOf = (manifests: Manifests): Record<string, string> => ({
  ...manifests.pod.metadata.labels,
  "statefulset.kubernetes.io/pod-name": `${manifests.one("StatefulSet").metadata.name}-0`,
});

describe("the chart", skipWhen(missingHelm), () => {
  it("passes helm lint", () => {
    for (const values of Object.values(several)) {
      const { status, stdout } = run(helm!, ["lint", "--strict", chart, "--values", "-"], {
        input: JSON.stringify(values),
      });
      expect(stdout).toContain("0 chart(s) failed");
      expect(status).toBe(0);
    }
  });

  it("renders manifests that match the types of Kubernetes", skipWhen(missingCheck), () => {
    for (const [name, values] of Object.entries(several)) {
      const { stdout } = template(values);
      const checked = run(tool("kubernetes-check")!, [], { input: stdout });
      expect(`${name}: ${checked.stdout}`).not.toMatch(/rror/);
      expect(checked.status).toBe(0);
    }
    const wrong = template().stdout.replace("maxUnavailable", "maxUnavaliable");
    expect(run(tool("kubernetes-check")!, [], { input: wrong }).status).toBe(1);
  });

  it.each([
    [{ replicas: 1, controllers: 1 }, 1],
    [{}, 3],
    [{ replicas: 5, controllers: 5 }, 5],
  ])("%j: each node has its own id, and all have the same voters", async (values, replicas) => {
    using scratch = temporaryFolder("ottla-chart-");
    const manifests = rendered({ ...values, rack: { source: "none" } });
    const { spec } = manifests.one("StatefulSet");
    expect(spec.replicas).toBe(replicas);
    const configs = [];
    for (let ordinal = 0; ordinal < replicas; ordinal++) {
      const pod = new Pod(manifests, ordinal, { folder: scratch.path });
      expect(await pod.prepare()).toMatchObject({ status: 0, stderr: "" });
      configs.push(pod.config());
    }
    const host = (id: number): string => `events-ottla-${id}.${spec.serviceName}.streams.svc.cluster.local`;
    const voters = configs.map(({ nodeId }) => ({
      id: nodeId,
      host: host(nodeId),
      port: 9093,
      directoryId: null,
    }));
    expect(configs.map(({ nodeId }) => nodeId)).toEqual(voters.map((_, index) => index));
    for (const [id, config] of configs.entries()) {
      expect(config).toMatchObject({
        nodeId: id,
        clusterId: configs[0]!.clusterId,
        isBroker: true,
        isController: true,
        rack: null,
        voters,
        peerListener: { host: "0.0.0.0", port: 9093 },
        peerAdvertised: { host: host(id), port: 9093 },
        httpListener: { host: "0.0.0.0", port: 8080 },
        logDirs: ["/var/lib/kafka/data/logs"],
        metadataLogDir: "/var/lib/kafka/data/logs",
        controlledShutdown: true,
        warnings: [],
      });
      const listener = { name: "PLAINTEXT", protocol: "PLAINTEXT", host: "0.0.0.0", port: 9092 };
      expect(config.listeners).toEqual([{ ...listener, advertisedHost: host(id), advertisedPort: 9092 }]);
    }
  });

  it("makes additional nodes brokers, with their own host names", async () => {
    using scratch = temporaryFolder("ottla-chart-");
    const manifests = rendered({ replicas: 5, controllers: 3, rack: { source: "none" } });
    const pod = new Pod(manifests, 4, { folder: scratch.path });
    await pod.prepare();
    const { voters, peerAdvertised, isController, isBroker } = pod.config();
    expect(voters.map(({ id }) => id)).toEqual([0, 1, 2]);
    expect([isBroker, isController]).toEqual([true, false]);
    expect(peerAdvertised.host).toMatch(/^events-ottla-4\./);
  });

  it.each(Object.entries(several))("%s: gives nodes only settings that Ottla knows", (_, values) => {
    const manifests = rendered(values);
    const known = new Set(allSettings.map(({ name }) => environmentName(name)));
    // This one is for the command line, and the image does not take it for a setting.
    known.add("KAFKA_BOOTSTRAP");
    const names = manifests.node.env.map(({ name }: Manifest) => name);
    expect(new Set(names).size).toBe(names.length);
    const given = names.filter((name: string) => name.startsWith("KAFKA_"));
    expect(given.filter((name: string) => !known.has(name))).toEqual([]);
    expect(given.length).toBeGreaterThan(8);
  });

  it.each(Object.entries(several))("%s: services, selectors, ports and probes agree", (_, values) => {
    const manifests = rendered(values);
    const labels = labelsOf(manifests);
    const set = manifests.one("StatefulSet");
    const { node } = manifests;
    const ports = new Map<string, number>(node.ports.map((one: Manifest) => [one.name, one.containerPort]));
    expect(picks(set.spec.selector.matchLabels, labels)).toBe(true);
    for (const service of manifests.ofKind("Service")) {
      if (/-(console|connect|backup)$/.test(service.metadata.name)) {
        const { template } = manifests.one("Deployment", service.metadata.name).spec;
        expect(picks(service.spec.selector, template.metadata.labels)).toBe(true);
        expect(picks(service.spec.selector, labels)).toBe(false);
        expect(picks(set.spec.selector.matchLabels, template.metadata.labels)).toBe(false);
        continue;
      }
      const own = { ...labels };
      const ordinal = /-external-(\d+)$/.exec(service.metadata.name)?.[1];
      if (ordinal !== undefined)
        own["statefulset.kubernetes.io/pod-name"] = `${set.metadata.name}-${ordinal}`;
      expect(picks(service.spec.selector, own)).toBe(true);
      for (const { targetPort } of service.spec.ports) expect([...ports.keys()]).toContain(targetPort);
    }
    for (const kind of ["PodDisruptionBudget", "ServiceMonitor", "NetworkPolicy"])
      for (const { spec, metadata } of manifests.ofKind(kind)) {
        const { matchLabels } = spec.selector ?? spec.podSelector;
        const service = metadata.name === set.metadata.name ? set.spec.serviceName : metadata.name;
        const picked = kind === "ServiceMonitor" ? manifests.one("Service", service) : null;
        expect(picks(matchLabels, picked?.metadata.labels ?? labels)).toBe(true);
      }
    const headless = manifests.one("Service", set.spec.serviceName);
    expect(headless.spec).toMatchObject({ clusterIP: "None", publishNotReadyAddresses: true });
    const env = manifests.environment(node, 0, { "metadata.labels['topology.kubernetes.io/zone']": "a" });
    const listening = env.KAFKA_LISTENERS!.split(",").map((one) => Number(one.split(":").at(-1)));
    listening.push(Number(env.KAFKA_OTTLA_HTTP_LISTENER!.split(":").at(-1)));
    // extra-brokers.test.ts checks the numbered ports.
    const ofFirstBroker = [...ports].filter(([name]) => !/-\d+$/.test(name)).map(([, port]) => port);
    expect(listening.sort()).toEqual(ofFirstBroker.sort());
    const probes = [node.startupProbe, node.livenessProbe, node.readinessProbe];
    expect(probes.map(({ httpGet }) => httpGet)).toEqual([
      ...[
        { path: "/livez", port: "http" },
        { path: "/livez", port: "http" },
      ],
      { path: "/readyz", port: "http" },
    ]);
  });

  it("has a volume for every mount", () => {
    for (const values of Object.values(several)) {
      const manifests = rendered(values);
      const { spec } = manifests.pod;
      const claims = manifests.one("StatefulSet").spec.volumeClaimTemplates ?? [];
      const volumes = [...spec.volumes, ...claims.map(({ metadata }: Manifest) => metadata)];
      const names = volumes.map(({ name }: Manifest) => name).sort();
      const mounted = [...spec.containers, ...spec.initContainers].flatMap(
        ({ volumeMounts }) => volumeMounts,
      );
      expect(names).toEqual([...new Set(mounted.map(({ name }) => name))].sort());
      const data = mounted.find(({ name }) => name === "data");
      expect(data.mountPath).toBe("/var/lib/kafka/data");
    }
  });

  it("runs without privileges, and the node without a token", () => {
    const { spec } = rendered().pod;
    expect(spec).toMatchObject({
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 },
    });
    for (const container of [...spec.containers, ...spec.initContainers])
      expect(container.securityContext).toEqual({
        allowPrivilegeEscalation: false,
        readOnlyRootFilesystem: true,
        capabilities: { drop: ["ALL"] },
      });
    const mounted = spec.containers[0].volumeMounts.map(({ name }: Manifest) => name);
    expect(mounted).not.toContain("token");
  });

  it("replaces nodes one at a time, with enough time to hand over", () => {
    const manifests = rendered({ updateStrategy: { partition: 2 } });
    const { spec } = manifests.one("StatefulSet");
    expect(spec.podManagementPolicy).toBe("Parallel");
    expect(spec.updateStrategy).toEqual({ type: "RollingUpdate", rollingUpdate: { partition: 2 } });
    expect(spec.persistentVolumeClaimRetentionPolicy).toEqual({
      whenDeleted: "Retain",
      whenScaled: "Retain",
    });
    expect(manifests.one("PodDisruptionBudget").spec.maxUnavailable).toBe(1);
    const [script, name, seconds] = manifests.node.lifecycle.preStop.exec.command.slice(3);
    expect([script, name]).toEqual([expect.stringContaining("lookup("), "before-stop.mjs"]);
    expect(manifests.pod.spec.terminationGracePeriodSeconds).toBeGreaterThan(Number(seconds) + 15);
  });

  it("adds a node without a restart of the others", () => {
    expect(rendered({ replicas: 5 }).pod).toEqual(rendered({ replicas: 3 }).pod);
  });

  it("replaces nodes when their settings change", () => {
    expect(rendered({ config: { "num.partitions": 6 } }).pod.spec).not.toEqual(rendered().pod.spec);
    expect(rendered({ connect: { enabled: true }, upgradeChecks: false }).pod).toEqual(rendered().pod);
  });

  it("keeps the cluster id, whether it is set or generated", () => {
    const clusterId = "_w7yHnx3TrKNyqAcKXUw4A";
    const given = rendered({ clusterId }).one("ConfigMap", "events-ottla-cluster");
    expect(given).toMatchObject({ immutable: true, data: { clusterId, controllers: "3" } });
    expect(given.metadata.annotations).toEqual({
      "helm.sh/resource-policy": "keep",
      "ottla/least-privilege": "true",
    });
    const generate = () => rendered().one("ConfigMap", "events-ottla-cluster").data;
    const created = Array.from({ length: 12 }, generate);
    for (const { clusterId } of created) expect(clusterId).toMatch(/^[A-Za-z0-9_][A-Za-z0-9_-]{20}[AQgw]$/);
    expect(new Set(created.map(({ clusterId }) => clusterId)).size).toBe(12);
  });

  it("passes settings unchanged", async () => {
    using scratch = temporaryFolder("ottla-chart-");
    const config = {
      "num.partitions": 6,
      "log.retention.bytes": 107_374_182_400,
      "delete.topic.enable": false,
      "controller.quorum.election.timeout.ms": "2000",
    };
    const manifests = rendered({ config, rack: { source: "none" } });
    const pod = new Pod(manifests, 0, { folder: scratch.path });
    await pod.prepare();
    const resolved = pod.config();
    expect(resolved).toMatchObject({
      partitionsDefault: 6,
      deleteTopicEnabled: false,
      electionTimeoutMs: 2000,
      warnings: [],
    });
    expect(resolved.values.need("log.retention.bytes")).toBe(107374182400);
  });

  it.each<[string, Values, RegExp]>([
    ["an unknown value", { replica: 3 }, /additional properties 'replica' not allowed/],
    ["no nodes", { replicas: 0 }, /replicas/],
    ["half a node", { replicas: 1.5 }, /replicas/],
    ["text instead of a number", { ports: { kafka: "kafka" } }, /ports\/kafka/],
    ["an unknown rack source", { rack: { source: "zone" } }, /rack\/source/],
    ["a short cluster id", { clusterId: "abc" }, /clusterId/],
    ["a volume many nodes write to", { persistence: { accessModes: ["ReadWriteMany"] } }, /accessModes/],
    ["a wrong setting name", { config: { "Num Partitions": 1 } }, /Num Partitions/],
    ["a list as a setting", { config: { "num.partitions": [1] } }, /num.partitions/],
    ["more voters than nodes", { replicas: 1 }, /controllers is 3 and replicas is 1/],
    ["a setting that the chart sets", { config: { "node.id": 1 } }, /node.id is set by the chart/],
    ["too few hosts", { external: { enabled: true, type: "LoadBalancer" } }, /names 0 hosts for 3 brokers/],
    [
      "node ports past the last",
      { external: { enabled: true, firstNodePort: 32_766 } },
      /the last of 3 brokers would need port 32768/,
    ],
    [
      "a worker setting that the chart sets",
      { connect: { enabled: true, config: { listeners: "" } } },
      /listeners is set by the chart/,
    ],
    [
      "a worker's user without security",
      { connect: { enabled: true, user: "a", passwordSecret: "b" } },
      /would have all rights/,
    ],
    ["one port twice", { ports: { http: 9092 } }, /must be different/],
    ["no time to hand over", { shutdown: { graceSeconds: 60 } }, /by more than 20 s/],
  ])("refuses %s", (_, values, reason) => {
    const { status, stderr } = template(values);
    expect(stderr).toMatch(reason);
    expect(status).toBe(1);
  });

  it("keeps the id and the voters of an installed cluster", async () => {
    await using kubernetes = await fakeKubernetes();
    const first = await installed(kubernetes, {});
    expect(first.status).toBe(0);
    const created = new Manifests(first.manifests).one("ConfigMap", "events-ottla-cluster");
    const owner = { "meta.helm.sh/release-name": "events", "meta.helm.sh/release-namespace": "streams" };
    created.metadata.annotations = { ...created.metadata.annotations, ...owner };
    // This object stays after an uninstall and during an upgrade, and the next rendering reads it.
    kubernetes.objects.set("/api/v1/namespaces/streams/configmaps/events-ottla-cluster", created);
    const second = await installed(kubernetes, { replicas: 5 });
    const found = new Manifests(second.manifests).one("ConfigMap", "events-ottla-cluster");
    expect(found.data).toEqual(created.data);
    const others = await installed(kubernetes, { replicas: 5, controllers: 5 });
    expect(others.stderr).toContain("controllers is 5, and this cluster was installed with 3");
    const foreign = await installed(kubernetes, { clusterId: "_w7yHnx3TrKNyqAcKXUw4A" });
    expect(foreign.stderr).toContain("use that id, or leave clusterId empty");
    expect([others.status, foreign.status]).toEqual([1, 1]);
  });

  it("prints the addresses for clients", async () => {
    await using kubernetes = await fakeKubernetes();
    const { notes } = await installed(kubernetes, balancers);
    expect(notes).toContain("events-ottla.streams.svc.cluster.local:9092");
    expect(notes).toContain("b.example.org:9094");
    expect((await installed(kubernetes, outside)).notes).toContain("(the machine of events-ottla-2):32094");
  });
});
