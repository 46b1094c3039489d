// test: the optional mirror in the chart. test/kubernetes/helm.test.ts runs it.
import { describe, expect, it } from "vitest";
import { parseCommand } from "../console/parse-command.ts";
import { skipWhen } from "../parts/missing.ts";
import { missingHelm, rendered, template } from "./chart.ts";
import { type Manifest, picks } from "./manifests.ts";

const mirror = { enabled: true, from: "a:9092,b:9092" };

describe("the mirror in the chart", { ...skipWhen(missingHelm), timeout: 60_000 }, () => {
  it("is off without values, is behind no service, and does not hold up helm --wait", () => {
    expect(rendered({ mirror: null }).ofKind("Deployment")).toEqual([]);
    const manifests = rendered({ mirror });
    const { replicas, strategy, template } = manifests.one("Deployment").spec;
    expect(strategy.rollingUpdate.maxUnavailable).toBe(replicas);
    for (const { spec } of manifests.ofKind("Service"))
      expect(picks(spec.selector, template.metadata.labels)).toBe(false);
  });

  it("gets both logins, but neither the admin's password nor the nodes' key", async () => {
    const more = {
      fromSecret: "old",
      user: "copier",
      passwordSecret: "login",
      extraArgs: ["--topics=a{1,2}"],
      extraEnv: [{ name: "SECRET", value: "x" }],
    };
    const values = { security: { enabled: true, portOffset: 200 }, mirror: { ...mirror, ...more } };
    const { containers, volumes } = rendered(values).one("Deployment").spec.template.spec;
    const [{ args, env }] = containers;
    const { flags } = await parseCommand({ name: args.slice(0, 2), flags: args.slice(2), target: "none" });
    expect(flags).toMatchObject({
      from: mirror.from,
      fromConfig: "/var/run/ottla/source/client.properties",
      topics: ["a{1,2}"],
    });
    expect(Object.fromEntries(env.map(({ name, value }: Manifest) => [name, value]))).toMatchObject({
      KAFKA_BOOTSTRAP: "events-ottla.streams.svc.cluster.local:9292",
      OTTLA_USER: "copier",
      SECRET: "x",
    });
    expect(volumes.flatMap(({ secret }: Manifest) => secret ?? [])).toMatchObject([
      { secretName: "old" },
      { secretName: "events-ottla-tls", items: [{ key: "ca.crt" }] },
      { secretName: "login", items: [{ key: "password" }] },
    ]);
  });

  it.each([
    [{ from: "" }, "mirror.from is empty"],
    [{ user: "copier" }, "belong together"],
    [{ user: "copier", passwordSecret: "login" }, "security.enabled is false"],
  ])("refuses %j", (given, reason) => {
    expect(template({ mirror: { ...mirror, ...given } }).stderr).toContain(reason);
  });
});
