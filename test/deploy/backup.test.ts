// test: the optional backup in the Compose files and in the chart.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { parseCommand } from "../console/parse-command.ts";
import { skipWhen } from "../parts/missing.ts";
import { missingHelm, rendered, template } from "./chart.ts";
import { type Manifest, picks } from "./manifests.ts";

const on = { enabled: true };
const backup = { ...on, url: "s3://bucket/events" };
const prune = { schedule: "0 3 * * *", credentialsSecret: "deleter", serviceAccountName: "pruner" };
const withHelm = { ...skipWhen(missingHelm), timeout: 60_000 };

/** A file of deploy/, with the default of each variable. */
function deployed(name: string): Manifest {
  const text = readFileSync(new URL(`../../deploy/${name}`, import.meta.url), "utf8");
  return parse(text.replaceAll(/\$\{\w+:-([^}]*)\}/g, "$1"), { merge: true });
}

const parsed = (args: string[]) =>
  parseCommand({ name: args.slice(0, 2), flags: args.slice(2), target: "none" });
const podOf = (given: object, others: object = {}): Manifest =>
  rendered({ backup: { ...backup, ...given }, ...others }).one("Deployment").spec.template.spec;
const secretsOf = ({ volumes }: Manifest): string[] =>
  volumes
    .flatMap(({ secret }: Manifest) => secret ?? [])
    .map(({ secretName, items }: Manifest) => `${secretName}/${items.map(({ key }: Manifest) => key)}`);

describe("the backup in Compose", () => {
  const { services, volumes } = deployed("compose.backup.yaml");
  const { entrypoint, command, networks } = services.backup;

  it("has flags that the command accepts", async () => {
    expect((await parsed([...entrypoint.slice(1), ...command])).operands).toEqual(["/backup"]);
  });

  it("writes to a folder of the host, and serves its metrics where Prometheus looks", () => {
    expect(volumes).toBeUndefined();
    expect(services.backup.volumes).toEqual(["~/ottla-backup:/backup"]);
    const [{ names, port }] = deployed("monitoring/prometheus.yaml").scrape_configs[2].dns_sd_configs;
    expect(networks.default.aliases).toEqual(names);
    expect(command).toContain(`--metrics=:${port}`);
  });

  it("logs in like the console", () => {
    const own = deployed("compose.backup-secure.yaml").services.backup;
    expect(deployed("compose.secure.yaml").services.console).toMatchObject(own);
  });
});

describe("the backup in the chart", withHelm, () => {
  it("is off without values, and has a service that only Prometheus uses", () => {
    expect(rendered({ backup: null }).ofKind("Deployment")).toEqual([]);
    const manifests = rendered({ backup, metrics: { serviceMonitor: on } });
    const { labels } = manifests.one("Deployment").spec.template.metadata;
    const services = manifests.ofKind("Service").filter(({ spec }) => picks(spec.selector, labels));
    expect(services).toHaveLength(1);
    const monitors = manifests
      .ofKind("ServiceMonitor")
      .filter(({ spec }) => picks(spec.selector.matchLabels, services[0].metadata.labels));
    expect(monitors).toMatchObject([{ spec: { endpoints: [{ port: services[0].spec.ports[0].name }] } }]);
  });

  it("has flags that the commands accept", async () => {
    const [writer] = podOf({ extraArgs: ["--throttle=20M"] }).containers;
    const job = rendered({ backup: { ...backup, prune } }).one("CronJob").spec.jobTemplate;
    for (const { args } of [writer, ...job.spec.template.spec.containers])
      expect((await parsed(args)).operands).toEqual([backup.url]);
  });

  it("prunes in the writer, in a job with other credentials, or not at all", () => {
    expect(podOf({}).containers[0].args).toContain("--keep=7d");
    for (const given of [{ keep: "" }, { prune }])
      expect(podOf(given).containers[0].args.join()).not.toContain("--keep");
    const manifests = rendered({ backup: { ...backup, prune, credentialsSecret: "writer" } });
    const [writer] = manifests.one("Deployment").spec.template.spec.containers;
    expect(writer.envFrom).toEqual([{ secretRef: { name: "writer" } }]);
    expect(manifests.one("CronJob").spec.jobTemplate.spec.template.spec).toMatchObject({
      serviceAccountName: "pruner",
      containers: [{ envFrom: [{ secretRef: { name: "deleter" } }] }],
    });
  });

  it("writes to a claim, also without the defaults that an older release lacks", () => {
    const missing = { url: null, every: null, keep: null, prune: null, resources: null };
    const { containers, volumes } = podOf({ ...missing, existingClaim: "archive" });
    expect(containers[0].args).toEqual(["backup", "run", "/backup", "--every=5m", "--metrics=:8080"]);
    expect(containers[0].volumeMounts).toContainEqual({ name: "backup", mountPath: "/backup" });
    expect(volumes).toContainEqual({ name: "backup", persistentVolumeClaim: { claimName: "archive" } });
  });

  it("gets the admin's password only for a restore, during which nothing writes or prunes", () => {
    const security = { ...on, leastPrivilege: true };
    expect(secretsOf(podOf({}, { security }))).toEqual([
      "events-ottla-tls/ca.crt",
      "events-ottla-users/backup",
    ]);
    expect(template({ backup, security }).stdout).toContain("role backup");
    const manifests = rendered({ backup: { ...backup, prune, restoring: true }, security });
    const pod = manifests.one("Deployment").spec.template.spec;
    expect(secretsOf(pod)).toEqual(["events-ottla-tls/ca.crt", "events-ottla-admin/password"]);
    expect(pod.containers[0].args).toBeUndefined();
    expect(manifests.one("CronJob").spec.suspend).toBe(true);
  });

  it.each([
    [{ url: "" }, "set either backup.url"],
    [{ existingClaim: "archive" }, "set either backup.url"],
    [{ url: "/tmp/lost" }, "backup/url"],
    [{ prune, keep: "" }, "needs backup.url and backup.keep"],
    [{ prune: { credentialsSecret: "deleter" } }, "no schedule"],
    [{ user: "reader" }, "belong together"],
    [{ user: "reader", passwordSecret: "login" }, "security.enabled is false"],
  ])("refuses %j", (given, reason) => {
    expect(template({ backup: { ...backup, ...given } }).stderr).toContain(reason);
  });
});
