// test: security.leastPrivilege: which releases have it, what their pods mount, and the job that creates the
// users, against a real broker. test/kubernetes runs the pods.
import { X509Certificate } from "node:crypto";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { DevCluster } from "../../tools/cli/launch/dev-cluster.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottla } from "../process/command.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { root } from "../support/tidy/source-tree.ts";
import { installed, missingHelm, rendered, runToEnd, template, type Values } from "./chart.ts";
import { fakeKubernetes } from "./fake-kubernetes.ts";
import { type Manifest, Manifests } from "./manifests.ts";
import { compileCache } from "./tools.ts";

const on = { enabled: true };
const parts = { connect: on, console: on, mirror: { ...on, from: "old:9092" } };
const secured = { ...parts, security: on };
const chosen = { ...parts, security: { ...on, leastPrivilege: true } };
const owner = { "meta.helm.sh/release-name": "events", "meta.helm.sh/release-namespace": "streams" };
const options = { ...skipWhen(missingHelm), timeout: 240_000 };

/** Installs into a Kubernetes that has these objects. They are the release's unless they say otherwise. */
async function installBeside(objects: readonly Manifest[], values: Values): Promise<Manifests> {
  await using kubernetes = await fakeKubernetes();
  for (const { kind, metadata, ...rest } of objects) {
    const annotations = { ...owner, ...metadata.annotations };
    const path = `/api/v1/namespaces/streams/${kind.toLowerCase()}s/${metadata.name}`;
    kubernetes.objects.set(path, { kind, ...rest, metadata: { ...metadata, annotations } });
  }
  const { status, stderr, manifests } = await installed(kubernetes, values);
  expect(status, stderr).toBe(0);
  return new Manifests(manifests);
}

const stored = (manifests: Manifests): Manifest => manifests.one("ConfigMap", "events-ottla-cluster");

/** What a deployment mounts, as SECRET/KEY without the release's name. */
function mountsOf(manifests: Manifests, part: string): string[] {
  const { volumes } = manifests.one("Deployment", `events-ottla-${part}`).spec.template.spec;
  return volumes
    .flatMap(({ secret }: Manifest) => secret ?? [])
    .flatMap(({ secretName, items = [{ key: "*" }] }: Manifest) =>
      items.map(({ key }: Manifest) => `${secretName.replace("events-ottla-", "")}/${key}`),
    );
}

const usersJob = (manifests: Manifests): Manifest =>
  manifests.ofKind("Job").find(({ metadata }) => metadata.name.includes("-users-"));

describe("least privilege in the chart", options, () => {
  it("gives a new release's pods no admin password or node key, and Connect TLS", async () => {
    const manifests = await installBeside([], secured);
    expect(mountsOf(manifests, "connect")).toEqual(["tls/ca.crt", "users/connect", "connect-tls/*"]);
    expect(mountsOf(manifests, "mirror")).toEqual(["tls/ca.crt", "users/mirror"]);
    expect(mountsOf(manifests, "console")).toEqual([
      ...["console/token", "tls/ca.crt", "users/console", "admin/metrics-token"],
      ...["connect/token", "connect-tls/ca.crt"],
    ]);
    expect(JSON.stringify(manifests.ofKind("Deployment"))).not.toContain("http://");
    expect(new Set(Object.values(manifests.one("Secret", "events-ottla-users").data)).size).toBe(4);
    const { data } = manifests.one("Secret", "events-ottla-connect-tls");
    const [own, ca] = ["tls.crt", "ca.crt"].map((key) => new X509Certificate(atob(data[key])));
    expect(own!.verify(ca!.publicKey)).toBe(true);
    for (const host of ["events-ottla-connect.streams.svc", "10-0-0-7.streams.pod"])
      expect(own!.checkHost(`${host}.cluster.local`)).toBeDefined();
  });

  it.each<[string, () => Promise<Manifests>, unknown, boolean]>([
    ["is older", async () => rendered(secured), "auto", false],
    ["is older, and reuses its values", async () => rendered(secured), null, false],
    ["is older, and opts in", async () => rendered(secured), true, true],
    ["has it", () => installBeside([], secured), "auto", true],
    ["was installed without security", () => installBeside([], {}), "auto", true],
    ["has it, and opts out", () => installBeside([], secured), false, false],
  ])("decides for a release that %s", async (_, before, leastPrivilege, hasIt) => {
    const values = { ...parts, security: { ...on, leastPrivilege } };
    const manifests = await installBeside([stored(await before())], values);
    expect(mountsOf(manifests, "mirror")).toContain(hasIt ? "users/mirror" : "admin/password");
    expect(mountsOf(manifests, "connect").includes("connect-tls/*")).toBe(hasIt);
    expect(usersJob(manifests) !== undefined).toBe(hasIt);
    expect(manifests.pod).toEqual(rendered(secured).pod);
  });

  it("keeps the secrets that it has generated, and leaves others' alone", async () => {
    const first = await installBeside([], secured);
    const secrets = first.ofKind("Secret");
    expect((await installBeside([stored(first), ...secrets], secured)).ofKind("Secret")).toEqual(secrets);
    for (const { metadata } of secrets) metadata.annotations = { "meta.helm.sh/release-name": "" };
    expect((await installBeside(secrets, secured)).ofKind("Secret")).toEqual([]);
  });

  it("changes nothing in a chart that is only rendered, and if asked renders the same every time", () => {
    expect(mountsOf(rendered(secured), "connect")).toEqual(["tls/ca.crt", "admin/password"]);
    const values = { ...chosen, clusterId: "AAAAAAAAAAAAAAAAAAAAAQ" };
    expect(mountsOf(rendered(values), "connect")).toContain("users/connect");
    expect(template(values).stdout).toBe(template(values).stdout);
  });

  it("asks cert-manager for Connect's certificate, and has Prometheus verify it", () => {
    const security = { ...chosen.security, issuerRef: { name: "private-ca" } };
    const manifests = rendered({ ...parts, security, metrics: { serviceMonitor: on } });
    const { spec } = manifests.one("Certificate", "events-ottla-connect");
    expect(spec.usages).not.toContain("client auth");
    const [{ scheme, tlsConfig }] = manifests.one("ServiceMonitor", "events-ottla-connect").spec.endpoints;
    expect([scheme, tlsConfig.ca.secret.name]).toEqual(["https", spec.secretName]);
    expect(spec.dnsNames).toContain(tlsConfig.serverName);
  });

  it("uses the operator's own user and certificate", async () => {
    const connect = { ...on, user: "events-ottla-connect", passwordSecret: "login", tlsSecret: "own" };
    const manifests = await installBeside([], { ...secured, connect });
    expect(mountsOf(manifests, "connect")).toEqual(["tls/ca.crt", "login/password", "own/*"]);
    expect(manifests.one("Secret").metadata.name).toBe("events-ottla-users");
    expect(JSON.stringify(usersJob(manifests))).not.toContain("events-ottla-connect");
  });

  it.each([
    [{ security: on, connect: { ...on, reads: ["orders"] } }, "limit only the user that the chart creates"],
    [{ ...chosen, connect: { ...on, writes: [], user: "a", passwordSecret: "b" } }, "leave connect.user"],
    [{ ...chosen, connect: { ...on, reads: ["a,out=b"] } }, "connect/reads"],
  ])("refuses %j", (values, reason) => {
    expect(template(values)).toMatchObject({ status: 1, stderr: expect.stringContaining(reason) });
  });

  it("has a job that creates, narrows and deletes users, and keeps the operator's denials", async () => {
    using scratch = temporaryFolder("ottla-users-");
    const at = (name: string): string => join(scratch.path, name);
    const firstPort = await freeFirstPort("127.0.0.1", 1);
    const cluster = await DevCluster.start({
      path: at("cluster"),
      brokers: 1,
      firstPort,
      settings: {},
      secure: true,
    });
    await using _running = { [Symbol.asyncDispose]: () => cluster.stop() };
    mkdirSync(at("bin"));
    symlinkSync(join(root, "bin/ottla.mjs"), at("bin/ottla"));
    for (const part of Object.keys(parts)) writeFileSync(at(part), `password of ${part}`);
    const runJob = async (values: Values): Promise<string> => {
      const manifests = rendered(values);
      const [container] = usersJob(manifests).spec.template.spec.containers;
      const env = manifests.environment(container, 0);
      const ran = await runToEnd(process.execPath, container.command.slice(1), {
        ...env,
        ...compileCache,
        USERS: env.USERS!.replaceAll("/var/run/ottla/users", scratch.path),
        KAFKA_BOOTSTRAP: `127.0.0.1:${firstPort}`,
        OTTLA_TLS_CA: at("cluster/security/ca.pem"),
        OTTLA_PASSWORD_FILE: at("cluster/security/admin.password"),
        PATH: `${at("bin")}:${dirname(process.execPath)}`,
        TMPDIR: scratch.path,
      });
      expect(ran).toMatchObject({ status: 0, stderr: "" });
      return ran.stdout;
    };
    const asAdmin = async (line: string): Promise<string> =>
      (await ottla([...line.split(" "), "--command-config", at("cluster/security/client.properties")])).out;
    const logsIn = async (part: string): Promise<boolean> => {
      const cluster = [`--bootstrap=127.0.0.1:${firstPort}`, `--tls-ca=${at("cluster/security/ca.pem")}`];
      const login = [`--user=events-ottla-${part}`, `--password-file=${at(part)}`];
      return (await ottla(["whoami", ...cluster, ...login])).code === 0;
    };

    const first = await runJob({ ...chosen, console: { ...on, readOnly: false } });
    expect(first).not.toContain("password of");
    expect(await Promise.all(Object.keys(parts).map(logsIn))).toEqual([true, true, true]);
    expect(await asAdmin("acl list events-ottla-console")).toMatch(/allow +all +cluster/);

    await asAdmin("acl add events-ottla-console read topic:salaries --deny");
    writeFileSync(at("connect"), "another password");
    const config = { "group.id": "red", "config.storage.topic": "red.configs" };
    const connect = { ...on, config, reads: ["orders"], writes: [] };
    const second = await runJob({ ...chosen, connect, mirror: {} });
    expect(second.match(/\S+(?=: its password is set)/g)).toEqual(["events-ottla-connect"]);
    expect(await Promise.all(Object.keys(parts).map(logsIn))).toEqual([true, true, false]);
    const role = "connect-worker:red,configs=red.configs,in=orders";
    const rules = [
      `events-ottla-connect role ${role}`,
      ...["role observer", "allow read topic:*", "deny read topic:salaries"].map(
        (rule) => `events-ottla-console ${rule}`,
      ),
    ];
    writeFileSync(at("wanted"), rules.join("\n"));
    expect(await asAdmin(`acl plan ${at("wanted")}`)).toBe("the ACLs are up to date\n");

    // The operator's own user has the name that the chart would use.
    await asAdmin("user add events-ottla-mirror");
    await runJob({ ...chosen, connect, mirror: {} });
    expect(await asAdmin("user list")).toContain("events-ottla-mirror");
  });
});
