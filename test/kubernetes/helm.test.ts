// test: follows docs/operate/helm.md on a real Kubernetes, and prints the longest pauses of each step.
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { initSecurity } from "../../tools/cli/security/init/init.ts";
import { tokenHeader } from "../../tools/console/server/guard.ts";
import { chart, type Values } from "../deploy/chart.ts";
import type { Manifest } from "../deploy/manifests.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { earlierRelease, isInHistory, lastRelease } from "../upgrade/earlier-release.ts";
import { type Kubernetes, missingKubernetes, openKubernetes } from "./cluster.ts";
import { type Load, startLoad } from "./load.ts";
import { eventually, imageValues, Release } from "./release.ts";

const missing = isInHistory(lastRelease) ? missingKubernetes() : "this clone lacks the last release";
const timeout = 600_000;
const options = { ...skipWhen(missing), timeout };
const stack = new AsyncDisposableStack();
let kubernetes: Kubernetes;
let earlierChart: string;

/** The report of a part leaves out console.log. */
const report = (text: string): boolean => process.stdout.write(`  ${text}\n`);

beforeAll(async () => {
  if (missing !== null) return;
  const earlier = stack.use(earlierRelease(lastRelease));
  earlierChart = join(earlier.tree, "deploy/helm/ottla");
  kubernetes = stack.use(await openKubernetes(earlier));
}, timeout);
afterAll(() => stack.disposeAsync(), timeout);

/** Each worker gets a request that only the leader can serve, so one of them has to forward it. */
async function expectWorkingConnect(release: Release, converter: string, urlOf: (ip: string) => string) {
  await release.kubectl("rollout status deployment/events-ottla-connect --timeout=300s");
  const workers = await release.pods("connect");
  expect(workers).toHaveLength(2);
  for (const { metadata, status } of workers) {
    const { name } = metadata;
    const config = {
      name,
      "connector.class": "generator",
      topic: name,
      "schema.generation.enabled": "true",
      "value.converter": converter,
    };
    const apply = `cat >/tmp/one.json && ottla connect apply /tmp/one.json --url ${urlOf(status.podIP)}`;
    await release.kubectl(`exec -i ${name} -- sh -c`, [apply], JSON.stringify(config));
    await eventually("the connector writes", () => release.ottla(`consume ${name} --from-beginning --max 1`));
  }
  const status = await release.kubectl("exec deployment/events-ottla-connect -- ottla connect status");
  expect(status).toContain("RUNNING");
}

async function expectWorkingSink(release: Release, topics: string): Promise<void> {
  const converter = "org.apache.kafka.connect.storage.StringConverter";
  const converters = { "key.converter": converter, "value.converter": converter };
  const config = { name: "sink", "connector.class": "file-sink", topics, file: "/tmp/out", ...converters };
  const apply = ["cat >/tmp/one.json && ottla connect apply /tmp/one.json"];
  await release.kubectl("exec -i deployment/events-ottla-connect -- sh -c", apply, JSON.stringify(config));
  const read = ({ metadata }: Manifest) => release.kubectl(`exec ${metadata.name} -- cat /tmp/out`);
  await expectSoon(async () => Promise.any((await release.pods("connect")).map(read)), "hello");
}

/** Starts a source of one node, and returns the values that mirror it. */
async function startSource(release: Release): Promise<Values> {
  const advertised = "--env=KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://source:9092";
  await release.kubectl(`run source --image=${kubernetes.images.current} --port=9092 --expose ${advertised}`);
  await release.kubectl(
    `create secret generic source --from-literal=client.properties=security.protocol=\${env:PROTOCOL}`,
  );
  const extraEnv = [{ name: "PROTOCOL", value: "PLAINTEXT" }];
  return { enabled: true, from: "source:9092", fromSecret: "source", extraEnv };
}

async function expectWorkingMirror(release: Release): Promise<void> {
  const inSource =
    "exec -i events-ottla-1 -c ottla -- env -u OTTLA_COMMAND_CONFIG KAFKA_BOOTSTRAP=source:9092 ottla";
  await release.kubectl(`${inSource} topic create copied --wait 60`);
  await release.kubectl(`${inSource} produce copied`, [], "hello\n");
  const read = () => release.ottla("consume copied --from-beginning --max 1");
  await eventually("the topic is mirrored", async () =>
    /mirror of/.test(await release.ottla("cluster status")),
  );
  expect(await read()).toContain("hello");
  // Without a reaction to SIGTERM, this would take the grace period of 30 s.
  await release.kubectl("delete pod -l app.kubernetes.io/component=mirror --timeout=20s");
}

/** Creates the secrets that docs/operate/security/deploy.md and docs/operate/helm.md ask for. */
async function createSecrets(release: Release): Promise<void> {
  await applyInit(release, "events", [], ["tls", "admin"]);
  for (const part of ["connect", "console"])
    await release.kubectl(
      `create secret generic events-ottla-${part} --from-literal=token=${release.namespace}`,
    );
}

async function applyInit(release: Release, name: string, hosts: string[], secrets: string[]): Promise<void> {
  using scratch = temporaryFolder("ottla-secrets-");
  const { namespace } = release;
  await initSecurity(scratch.path, { for: "helm", release: name, namespace, hosts }, { days: 365 });
  for (const secret of secrets) await release.kubectl("apply -f", [`${scratch.path}/${secret}-secret.yaml`]);
}

async function askConsole(release: Release, path: string, body?: object): Promise<string> {
  const headers = { [tokenHeader]: release.namespace, "content-type": "application/json" };
  const request = JSON.stringify({ headers, ...(body && { method: "POST", body: JSON.stringify(body) }) });
  const program = `console.log(await (await fetch("http://localhost:9095/api/${path}", ${request})).text())`;
  return await release.kubectl("exec deployment/events-ottla-console -- node --input-type=module -e", [
    program,
  ]);
}

/** Waits until `probe` returns a text that matches. A failure shows the last text. */
const expectSoon = (probe: () => Promise<string>, wanted: string | RegExp): Promise<void> =>
  expect.poll(probe, { timeout: 240_000, interval: 2_000 }).toMatch(wanted);

/** Waits until the workers, the console and the mirror work, and checks who they are. */
async function expectLogins(release: Release, userOf: (part: string) => string, scheme: string) {
  for (const part of ["connect", "console", "mirror"]) {
    await release.kubectl(`rollout status deployment/events-ottla-${part} --timeout=400s`);
    const login = () =>
      part === "console"
        ? askConsole(release, "access/login")
        : release.kubectl(`exec deployment/events-ottla-${part} -- ottla whoami`);
    await expectSoon(login, `User:${userOf(part)}`);
  }
  await expectSoon(() => askConsole(release, "connect/workers"), `${scheme}://events-ottla-connect`);
  await expectSoon(() => askConsole(release, "connect/list"), "RUNNING");
}

/** Backs up to a volume, deletes a topic, and restores it as docs/operate/backup.md says. */
async function expectWorkingBackup(release: Release): Promise<void> {
  await release.ottla("topic create orders --wait 60");
  await release.kubectl("exec -i events-ottla-1 -c ottla -- ottla produce orders", [], "tea\n");
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name: "backups" }, spec };
  await release.kubectl("create -f -", [], JSON.stringify(claim));
  const backup = { enabled: true, existingClaim: "backups" };
  const inBackup = "exec deployment/events-ottla-backup -- ottla";
  await release.apply({ backup });
  await expectSoon(() => release.kubectl("logs deployment/events-ottla-backup"), "checkpoint 1");
  expect(await release.kubectl(`${inBackup} whoami`)).toContain("User:events-ottla-backup");
  await release.kubectl(`${inBackup} backup verify /backup`);
  await release.ottla("topic delete orders");
  await release.apply({ backup: { ...backup, restoring: true } });
  await expectSoon(() => release.kubectl(`${inBackup} whoami`), "User:admin");
  await release.kubectl(`${inBackup} backup restore /backup orders --execute`);
  expect(await release.ottla("consume orders --from-beginning --max 1")).toContain("tea");
}

const ownUser = (part: string): string => `events-ottla-${part}`;

describe("a new release", options, () => {
  it("logs no warning, passes helm test, and gets Connect workers", async () => {
    await using release = await Release.create(kubernetes);
    await release.apply({});
    await release.settle();
    await release.helm(["test", "events"]);
    await release.apply({ connect: { enabled: true } });
    await expectWorkingConnect(release, "JsonConverter", (ip) => `http://${ip}:8083`);
    expect(await release.warnings()).toEqual([]);
  });

  it("works with security, the schema registry, Connect, a mirror, a backup and a sidecar", async () => {
    await using release = await Release.create(kubernetes);
    const { namespace } = release;
    await createSecrets(release);
    const volumeMounts = [{ name: "notes", mountPath: "/notes" }];
    const container = { image: kubernetes.images.current, volumeMounts };
    await release.apply({
      replicas: 4,
      mirror: await startSource(release),
      security: { enabled: true },
      schemaRegistry: { enabled: true },
      connect: { enabled: true, config: { "files.allowed": "/tmp" } },
      console: { enabled: true },
      config: { "config.providers": "dir", "num.partitions": `\${dir:/notes:partitions}` },
      extraVolumes: [{ name: "notes", emptyDir: {} }],
      extraVolumeMounts: volumeMounts,
      extraInitContainers: [
        { ...container, name: "write", command: ["sh", "-c", "echo 4 >/notes/partitions"] },
      ],
      extraContainers: [{ ...container, name: "sidecar", command: ["sleep", "3600"] }],
    });
    await release.settle();
    const urlOf = (ip: string): string =>
      `https://${ip.replaceAll(".", "-")}.${namespace}.pod.cluster.local:8083`;
    await expectWorkingConnect(release, "io.confluent.connect.avro.AvroConverter", urlOf);
    expect(await release.ottla("schemas list")).toMatch(/events-ottla-connect-.*-value/);
    await expectWorkingMirror(release);
    await expectLogins(release, ownUser, "https");
    await expectWorkingSink(release, "copied");
    await expectSoon(() => askConsole(release, "read/records/search", { topic: "copied" }), btoa("hello"));
    await expectSoon(() => askConsole(release, "schemas/list"), "-value");
    const inMirror = "exec deployment/events-ottla-mirror -- ottla";
    await release.kubectl(`${inMirror} mirror promote copied --from source:9092 --execute`);
    const inWorker = "exec deployment/events-ottla-connect -- ottla";
    await expect(release.kubectl(`${inWorker} topic delete copied`)).rejects.toThrow("not allowed");
    expect(await release.kubectl(`${inWorker} connect status --url https://localhost:8083`)).toContain(
      "sink",
    );
    const anonymous = "exec deployment/events-ottla-connect -- env OTTLA_HTTP_TOKEN= ottla connect status";
    await expect(release.kubectl(anonymous)).rejects.toThrow("log in");
    await expectWorkingBackup(release);
    await expect(release.apply({ replicas: 3 })).rejects.toThrow("ottla broker drain 3");

    expect(await release.failover("--kill 3 --stop --rounds 1")).toMatchObject({ held: true });
    expect((await release.pods())[3].status.containerStatuses).toMatchObject([
      { name: "ottla", restartCount: 1, lastState: { terminated: { exitCode: 0 } } },
      { name: "sidecar", restartCount: 0 },
    ]);
  });
});

describe("a secured installation of the last release", { ...options, timeout: 2 * timeout }, () => {
  it("keeps its logins in an upgrade, opts in to least privilege, and rolls back", async () => {
    await using release = await Release.create(kubernetes);
    const { namespace } = release;
    const upgrade = (values: Values): Promise<string> =>
      release.helm(["upgrade", "events", chart, "--reuse-values", "--values", "-"], values);
    const written = async (): Promise<string> => {
      const { length } = (await release.ottla("consume ticks --from-beginning --to-end")).split("\n");
      return await release.ottla(`consume ticks --from-beginning --max ${length + 3}`);
    };
    await createSecrets(release);
    await release.apply(
      {
        ...imageValues(kubernetes.images.earlier),
        replicas: 1,
        controllers: 1,
        updateStrategy: { minReadySeconds: 0 },
        shutdown: { waitSeconds: 1 },
        security: { enabled: true },
        connect: { enabled: true },
        console: { enabled: true },
        mirror: await startSource(release),
      },
      earlierChart,
    );
    await release.settle();
    await release.kubectl("rollout status deployment/events-ottla-connect --timeout=300s");
    const apply = ["cat >/tmp/one.json && ottla connect apply /tmp/one.json"];
    const config = JSON.stringify({ name: "ticks", "connector.class": "generator", topic: "ticks" });
    await release.kubectl("exec -i deployment/events-ottla-connect -- sh -c", apply, config);

    await upgrade(imageValues(kubernetes.images.current));
    await release.settle();
    await expectLogins(release, () => "admin", "http");

    // The certificate is the operator's, made as the manual shows for a chart that is only rendered.
    await applyInit(release, "events-ottla-connect", [`*.${namespace}.pod.cluster.local`], ["tls"]);
    const nodes = await release.pods();
    await upgrade({ security: { leastPrivilege: true } });
    await expectLogins(release, ownUser, "https");
    await eventually("the connector writes", written);
    expect(await release.pods()).toMatchObject(nodes.map(({ metadata: { uid } }) => ({ metadata: { uid } })));

    const passwords = () => release.kubectl("get secret events-ottla-users -o jsonpath={.data}");
    const before = await passwords();
    await upgrade({ security: { leastPrivilege: "auto" }, mirror: { enabled: false } });
    await expectSoon(() => release.kubectl("logs -l app.kubernetes.io/component=users"), "deleted the user");
    expect(await passwords()).toBe(before);

    await release.helm(["rollback", "events", "1"]);
    await release.settle();
    await expectLogins(release, () => "admin", "http");
    await eventually("the connector writes", written);
  });
});

describe("an installation of the last release under load", options, () => {
  let release: Release;
  let load: Load;
  let hasFailed = false;
  const retention = (hours: unknown): Values => ({ config: { "log.retention.hours": hours } });
  const podIds = async (): Promise<string[]> => (await release.pods()).map(({ metadata }) => metadata.uid);
  const images = async (): Promise<string[]> =>
    (await release.pods()).map(({ spec }) => spec.containers[0].image);
  const settingsOf = (pod: number): Promise<string> =>
    release.kubectl(`exec events-ottla-${pod} -c ottla -- cat /mnt/shared/config/server.properties`);
  const upgradeReusing = (values: Values, ...flags: string[]): Promise<string> =>
    release.helm(["upgrade", "events", chart, "--reuse-values", "--values", "-", ...flags], values);

  function step(name: string, action: () => Promise<unknown>): void {
    it(name, async ({ skip }) => {
      skip(hasFailed, "an earlier step has failed");
      hasFailed = true;
      const beganMs = performance.now();
      await action();
      await release.settle();
      const { longestMs, transactionMs, failures } = await load.mark();
      const seconds = Math.round((performance.now() - beganMs) / 1_000);
      report(`longest write ${longestMs} ms, transaction ${transactionMs} ms, in ${seconds} s: ${name}`);
      expect(failures).toEqual([]);
      hasFailed = false;
    });
  }

  beforeAll(async () => {
    release = stack.use(await Release.create(kubernetes));
    await release.apply({ ...imageValues(kubernetes.images.earlier), ...retention(100) }, earlierChart);
    await release.settle();
    load = await startLoad(release, kubernetes.images.current);
  }, timeout);

  step("runs undisturbed", () => release.helm(["test", "events"]));

  step("upgrades one pod, while a held-back one keeps its settings", async () => {
    const { current, earlier } = kubernetes.images;
    await upgradeReusing({
      ...imageValues(current),
      ...retention(200),
      updateStrategy: { partition: 2, minReadySeconds: 30 },
    });
    await release.settle();
    await release.replacePods([0]);
    await release.settle();
    expect(await images()).toEqual([earlier, earlier, current]);
    expect(await settingsOf(0)).toContain("log.retention.hours=100");
    expect(await settingsOf(2)).toContain("log.retention.hours=200");
  });

  step("rolls back to the last release", async () => {
    await release.helm(["rollback", "events"]);
    await release.settle();
    expect(await images()).toEqual(Array(3).fill(kubernetes.images.earlier));
  });

  step("upgrades all pods", async () => {
    await release.apply(imageValues(kubernetes.images.current));
    await release.settle();
    expect(await images()).toEqual(Array(3).fill(kubernetes.images.current));
  });

  step("replaces the deleted pod of the active controller", async () => {
    const { controllerId } = JSON.parse(await release.ottla("cluster status --json --wait 60"));
    await release.replacePods([controllerId]);
  });

  step("refuses a bad setting, and rolls back, without touching a pod", async () => {
    const before = await podIds();
    await expect(release.apply(retention("7d"))).rejects.toThrow(/log.retention.hours.*7d/);
    await release.helm(["rollback", "events"]);
    // The check cannot read a secret that an injector supplies to the nodes.
    await upgradeReusing({ ...retention(`\${file:/injected:hours}`), updateStrategy: { partition: 3 } });
    await release.helm(["rollback", "events"]);
    expect(await podIds()).toEqual(before);
  });

  step("confines an unchecked bad setting to one pod, which a rollback repairs", async () => {
    const [first, second] = await podIds();
    await upgradeReusing(retention("7d"), "--no-hooks");
    await eventually("pod 2 fails", async () =>
      /hours.*7d/.test(await release.kubectl("logs events-ottla-2")),
    );
    await release.helm(["rollback", "events"]);
    await release.settle();
    expect(await podIds()).toEqual([first, second, expect.any(String)]);
  });

  step("runs an offline command, and stops no other pod meanwhile", async () => {
    await release.kubectl("create configmap events-ottla-offline --from-literal=pods=0");
    await release.replacePods([0]);
    const check = "exec events-ottla-0 -c prepare -- ottla log check /var/lib/kafka/data/logs";
    await eventually("the logs are checked", () => release.kubectl(check));
    await expect(release.apply(retention(300))).rejects.toThrow("events-ottla-0 is not ready");
    const before = await podIds();
    await upgradeReusing({ ...retention(300), updateStrategy: { type: "OnDelete" } });
    await release.apply({});
    expect(await podIds()).toEqual(before);
    await release.kubectl("delete configmap events-ottla-offline");
    await release.replacePods([0]);
  });

  step("grows to five nodes", async () => {
    await release.apply({ replicas: 5 });
    await release.settle();
    await release.ottla("cluster rebalance --execute");
  });

  step("shrinks to three, but only after a drain", async () => {
    await expect(release.apply({ replicas: 3 })).rejects.toThrow("ottla broker drain 3 4");
    await release.ottla("broker drain 3 4");
    await release.apply({ replicas: 3 });
    await eventually("two pods are gone", async () => (await podIds()).length === 3);
    for (const id of [3, 4])
      await eventually(`broker ${id} is fenced and removed`, () => release.ottla(`broker remove ${id}`));
  });

  // Whether the claims can be enlarged depends on the cluster's storage.
  step("takes a larger persistence.size without a restart", async () => {
    const before = await podIds();
    await expect(release.apply({ persistence: { size: "30Gi" } })).rejects.toThrow("--cascade=orphan");
    await release.kubectl("delete statefulset events-ottla --cascade=orphan");
    await release.apply({ persistence: { size: "30Gi" } });
    await release.settle();
    expect(await podIds()).toEqual(before);
  });

  for (const flags of ["--kill controller", "--kill leader --pause"]) {
    step(`survives ottla failover ${flags}`, async () => {
      const rounds = [{ wasLeader: true, phases: { notice: expect.any(Number) } }];
      expect(await release.failover(`${flags} --rounds 1`)).toMatchObject({ held: true, rounds });
      expect(await release.kubectl("get pods")).not.toContain("failover");
    });
  }

  it("has every acknowledged record, once and in order", async () => {
    const { acknowledged, ...faults } = await load.verify();
    report(`${acknowledged} records were acknowledged`);
    expect(acknowledged).toBeGreaterThan(0);
    expect(faults).toEqual({ lost: 0, misplaced: 0 });
  });

  it("still has them after two volumes are lost and the quorum is recovered", async () => {
    await release.kubectl("delete pvc data-events-ottla-0 data-events-ottla-2 --wait=false");
    await release.replacePods([0, 2], "--grace-period=1");
    await release.kubectl("wait pod/events-ottla-1 --for=condition=Ready=false --timeout=300s");
    const status = (): Promise<string> => release.ottla("cluster status").catch(String);
    await eventually("the status has the remedy", async () => (await status()).includes("cluster recover"));
    await release.kubectl("create configmap events-ottla-offline --from-literal=pods=0,1,2");
    await release.replacePods([0, 1, 2], "--grace-period=1");
    await eventually("pod 1 is offline", () => release.kubectl("exec events-ottla-1 -c prepare -- ls"));
    await release.kubectl(
      "exec events-ottla-1 -c prepare -- ottla cluster recover /var/lib/kafka/data/logs --yes",
    );
    for (const [pod, pods] of [
      [1, "0,2"],
      [0, "2"],
      [2, ""],
    ] as const) {
      await release.kubectl("patch configmap events-ottla-offline -p", [JSON.stringify({ data: { pods } })]);
      await release.replacePods([pod]);
      await eventually("it is ready", () =>
        release.kubectl(`wait pod/events-ottla-${pod} --for=condition=Ready`),
      );
    }
    await release.settle();
    expect(await load.verify()).toMatchObject({ lost: 0, misplaced: 0 });
  });
});
