// test: the ids, ports and folders of a node's extra brokers.
import { describe, expect, it } from "vitest";
import { extraBrokersOf, type MachineFacts } from "./extra-brokers.ts";
import { resolveConfig } from "./node-config.ts";

type Settings = Record<string, string>;

const GiB = 2 ** 30;
const configOf = (settings: Settings) =>
  resolveConfig({ overrides: Object.entries({ "node.id": "1", ...settings }).map((pair) => pair.join("=")) });

function extras(count: string, settings: Settings = {}, facts: Partial<MachineFacts> = {}) {
  const config = configOf({ "ottla.brokers.per.node": count, ...settings });
  return extraBrokersOf(config, { cores: 4, memoryBytes: 64 * GiB, idsWithReplicas: [], ...facts });
}

describe("extra brokers", () => {
  it("get their own id, ports and files, and inherit the rest", () => {
    const settings = {
      "broker.id": "1",
      listeners: "IN://[::]:9092,OUT://0.0.0.0:9094,CONTROLLER://0.0.0.0:9093",
      "advertised.listeners": "IN://a:9092,OUT://b:443",
      "listener.security.protocol.map": "IN:PLAINTEXT,OUT:SSL,CONTROLLER:SSL",
      "controller.listener.names": "CONTROLLER",
      "controller.quorum.voters": "1@a:9093,2@c:9093",
      "ottla.http.listener": ":8080",
      "ottla.audit.log.file": "/audit",
      "log.dirs": "/one,/two",
      "broker.rack": "r",
    };
    const config = configOf({ ...settings, ...extras("3", settings)[1]!.settings });
    expect(config).toMatchObject({
      nodeId: 2001,
      isController: false,
      rack: "r",
      listeners: [
        { host: "::", port: 9112, advertisedHost: "a", advertisedPort: 9112 },
        { protocol: "SSL", port: 9114, advertisedHost: "b", advertisedPort: 463 },
      ],
      peerListener: { host: "0.0.0.0", port: 9113 },
      peerAdvertised: { host: "a", port: 9113 },
      peerTlsListener: "CONTROLLER",
      httpListener: { port: 8100 },
      voters: configOf(settings).voters,
      logDirs: ["/one/brokers/2001", "/two/brokers/2001"],
      metadataLogDir: "/one/brokers/2001",
    });
    expect(config.values.get("ottla.audit.log.file")).toBe("/audit.broker-2001");
  });

  it("of a single node use its controller", () => {
    expect(configOf(extras("2")[0]!.settings).voters).toMatchObject([{ id: 1, port: 9093 }]);
  });

  it("are limited by cores and memory with auto, and absent on a controller", () => {
    const machines = [{}, { cores: 1 }, { cores: 96 }, { memoryBytes: GiB }, { memoryBytes: GiB / 4 }];
    expect(machines.map((facts) => 1 + extras("auto", {}, facts).length)).toEqual([4, 1, 16, 2, 1]);
    expect(extras("4", { "process.roles": "controller", "ottla.peer.listener": ":9093" })).toEqual([]);
  });

  it("still start after the setting was lowered, if they hold replicas", () => {
    expect(extras("2", {}, { idsWithReplicas: [3001, 1001, 3001] })).toMatchObject([
      { id: 1001, isSurplus: false },
      { id: 3001, isSurplus: true },
    ]);
    expect(() => extras("1", {}, { idsWithReplicas: [1002] })).toThrow("not an extra broker of node 1");
  });

  it("leave high node ids to nodes that ask for none", () => {
    const high = { "node.id": "1001" };
    expect(extras("2", { "node.id": "999" })).toMatchObject([{ id: 1999 }]);
    expect(extras("1", high)).toEqual([]);
    expect(extras("1", high, { idsWithReplicas: [2001] })).toMatchObject([{ id: 2001, isSurplus: true }]);
  });

  it.each<[string, Settings, string]>([
    ["0", {}, "it must be auto, or a whole number from 1 to 64"],
    ["many", {}, "it must be auto"],
    ["2", { "ottla.http.listener": ":9102" }, "broker 1001 would need port 9102, which broker 1 has"],
    ["2", { listeners: "PLAINTEXT://:65530" }, "choose lower ports"],
    ["2", { listeners: "PLAINTEXT://:0" }, "give it a fixed port"],
    ["2", { "controller.quorum.voters": "1@a:1,1001@b:1" }, "the id 1001, which a controller has"],
    ["2", { "node.id": "1000" }, "ottla.brokers.per.node=2 needs a node.id below 1000"],
    ["auto", { "node.id": "2147483647" }, "set ottla.brokers.per.node=1"],
  ])("are refused for %s with %o", (count, settings, message) => {
    expect(() => extras(count, settings)).toThrow(message);
  });
});
