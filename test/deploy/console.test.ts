// test: the optional console in the Compose files and in the chart. compose-secure.test.ts and
// helm-cluster.test.ts run it against their nodes.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { parseCommand } from "../console/parse-command.ts";
import { skipWhen } from "../parts/missing.ts";
import { missingHelm, rendered, template } from "./chart.ts";
import { type Manifest, picks } from "./manifests.ts";

function consoleIn(file: string): Manifest {
  const text = readFileSync(new URL(`../../deploy/${file}`, import.meta.url), "utf8");
  return parse(text, { merge: true }).services.console;
}

async function flagsOf([name, ...flags]: string[]): Promise<Record<string, unknown>> {
  return (await parseCommand({ name: [name!], flags, target: "none" })).flags;
}

describe("the console in Compose", () => {
  it.each(["compose.yaml", "compose.single.yaml"])("%s: is optional, and only on loopback", async (file) => {
    const { profiles, ports, command } = consoleIn(file);
    expect(profiles).toEqual(["console"]);
    expect(ports).toEqual([expect.stringMatching(/^127\.0\.0\.1:.*:9095$/)]);
    expect(await flagsOf(command)).toMatchObject({ listen: { host: "0.0.0.0", port: 9095 } });
  });

  it.each(["compose.secure.yaml", "compose.connect.yaml"])("%s only adds flags", async (file) => {
    const { command, ports } = consoleIn(file);
    expect(ports).toBeUndefined();
    expect(await flagsOf(command)).toMatchObject(await flagsOf(consoleIn("compose.yaml").command));
  });
});

describe("the console in the chart", { ...skipWhen(missingHelm), timeout: 60_000 }, () => {
  it("is off by default, and read-only when it is on", async () => {
    expect(rendered().ofKind("Deployment")).toEqual([]);
    const manifests = rendered({ console: { enabled: true }, replicas: 4 });
    const { metadata, spec } = manifests.one("Deployment").spec.template;
    const flags = await flagsOf(spec.containers[0].args);
    expect(flags.readOnly).toBe(true);
    expect(flags.http).toHaveLength(4);
    const services = manifests.ofKind("Service").filter((one) => picks(one.spec.selector, metadata.labels));
    expect(services).toMatchObject([{ metadata: { name: "events-ottla-console" } }]);
    expect(picks(services[0].spec.selector, manifests.pod.metadata.labels)).toBe(false);
  });

  it("with a user of its own gets neither the admin's password nor the nodes' key", async () => {
    const login = { user: "viewer", passwordSecret: "viewer-login", tokenSecret: "visitors" };
    const more = { readOnly: false, allowedHosts: ["kafka.example.org"], connectUrl: "http://connect:8083" };
    const values = { security: { enabled: true }, console: { enabled: true, ...login, ...more } };
    const { containers, volumes } = rendered(values).one("Deployment").spec.template.spec;
    const flags = await flagsOf(containers[0].args);
    expect(flags).toMatchObject({ user: "viewer", allowHost: more.allowedHosts, connect: more.connectUrl });
    expect(flags.readOnly).toBeUndefined();
    const keys = volumes.flatMap(
      ({ secret }: Manifest) => secret?.items.map(({ key }: Manifest) => `${secret.secretName}/${key}`) ?? [],
    );
    expect(keys).toEqual([
      "visitors/token",
      "events-ottla-tls/ca.crt",
      "viewer-login/password",
      "events-ottla-admin/metrics-token",
    ]);
  });

  it.each([
    [{ user: "viewer" }, true, "belong together"],
    [{ user: "viewer", passwordSecret: "login" }, false, "security.enabled is false"],
    [{ allowedHosts: ["example.org:443"] }, false, "allowedHosts"],
  ])("refuses %j", (given, enabled, reason) => {
    const { status, stderr } = template({ security: { enabled }, console: { enabled: true, ...given } });
    expect([status, stderr]).toEqual([1, expect.stringContaining(reason)]);
  });
});
