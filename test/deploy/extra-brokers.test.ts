// test: the Helm chart and the Compose file open exactly the ports that the extra brokers of a node use.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { extraBrokersOf } from "../../services/config/extra-brokers.ts";
import { type NodeConfig, resolveConfig } from "../../services/config/node-config.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { missingHelm, Pod, rendered, template, type Values } from "./chart.ts";
import type { Manifest } from "./manifests.ts";

/** All brokers of the node on a very large machine, the first one included. */
function brokersOf(first: NodeConfig): NodeConfig[] {
  const given = [...first.values.entries()].filter(({ source }) => source !== "default");
  const inherited = given.map(({ definition, text }) => `${definition.name}=${text}`);
  const extras = extraBrokersOf(first, { cores: 256, memoryBytes: 2 ** 40, idsWithReplicas: [] });
  const configOf = (settings: object): NodeConfig =>
    resolveConfig({ overrides: [...inherited, ...Object.entries(settings).map((pair) => pair.join("="))] });
  return [first, ...extras.map(({ settings }) => configOf(settings))];
}

describe("brokersPerNode", skipWhen(missingHelm), () => {
  it.each([
    [3, 3, "NodePort"],
    ["auto", 16, "LoadBalancer"],
  ])(
    "%s: opens, publishes and scrapes the ports of %i brokers, by %s",
    async (brokersPerNode, count, type) => {
      using scratch = temporaryFolder("ottla-chart-");
      const manifests = rendered({
        brokersPerNode,
        rack: { source: "none" },
        external: { enabled: true, type, hosts: ["a", "b", "c"] },
        networkPolicy: { enabled: true },
        metrics: { serviceMonitor: { enabled: true } },
      });
      const pod = new Pod(manifests, 1, { folder: scratch.path, fields: { "status.hostIP": "192.0.2.1" } });
      expect(await pod.prepare()).toMatchObject({ status: 0 });
      const brokers = brokersOf(pod.config());
      expect(brokers).toHaveLength(count);
      const portOf = (name: string): number =>
        manifests.node.ports.find((one: Manifest) => one.name === name).containerPort;
      const http = brokers.map(({ httpListener }) => httpListener!.port);
      const clients = brokers.flatMap(({ listeners }) => listeners.map(({ port }) => port));

      const [open, peers] = manifests
        .one("NetworkPolicy")
        .spec.ingress.map(({ ports }: Manifest) => new Set(ports.map(({ port }: Manifest) => portOf(port))));
      expect(open).toEqual(new Set([...clients, ...http]));
      expect(peers).toEqual(new Set(brokers.map(({ peerListener }) => peerListener.port)));
      const { ports } = manifests.one("Service", "events-ottla-external-1").spec;
      expect(ports.map((one: Manifest) => [one.nodePort ?? one.port, portOf(one.targetPort)])).toEqual(
        brokers.map(({ listeners }) => [listeners[1]!.advertisedPort, listeners[1]!.port]),
      );
      const headless = manifests.one("Service", "events-ottla-nodes").spec.ports;
      const scraped = manifests
        .one("ServiceMonitor")
        .spec.endpoints.map(({ port }: Manifest) => headless.find(({ name }: Manifest) => name === port));
      expect(scraped.map(({ targetPort }: Manifest) => portOf(targetPort))).toEqual(http);
      const awaited: string[] = manifests.node.lifecycle.preStop.exec.command.slice(6);
      expect(awaited.map((url) => Number(new URL(url).port))).toEqual(http);
    },
  );

  it.each<[Values, string]>([
    [{ brokersPerNode: 0 }, "brokersPerNode"],
    [{ brokersPerNode: "all" }, "brokersPerNode"],
    [{ config: { "ottla.brokers.per.node": 2 } }, "set brokersPerNode instead"],
    [{ brokersPerNode: 2, ports: { http: 9102 } }, "two would collide"],
    [{ brokersPerNode: 2, replicas: 11, external: { enabled: true } }, "room for 10 replicas"],
    [{ brokersPerNode: 2, external: { enabled: true, firstNodePort: 32760 } }, "node ports end at 32767"],
  ])("refuses %j", (values, message) => {
    expect(template(values).stderr).toContain(message);
  });
});

it("compose.cores.yaml publishes the client port of every extra broker", () => {
  const [single, cores] = ["single", "cores"].map((name) => {
    const text = readFileSync(new URL(`../../deploy/compose.${name}.yaml`, import.meta.url), "utf8");
    return parse(text.replaceAll(/\$\{\w+:-([^}]*)\}/g, "$1")).services.ottla;
  });
  const given = Object.entries({ ...single.environment, ...cores.environment });
  const environment = Object.fromEntries(given.map(([name, value]) => [name, String(value)]));
  const outside = brokersOf(resolveConfig({ environment })).map(({ listeners }) => listeners[1]!);
  const published = outside.map((one) => `${one.advertisedHost}:${one.advertisedPort}:${one.port}`);
  expect([single.ports[0], ...cores.ports]).toEqual(published);
});
