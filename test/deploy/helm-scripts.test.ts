// test: the scripts of the chart, run with the settings that the chart gives them. They find the rack in
// the label of the Kubernetes node, set the addresses for external clients, wait before a stop, and check
// that all nodes are ready.
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { skipWhen } from "../parts/missing.ts";
import { runCluster, temporaryFolder } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";
import { chart, missingHelm, Pod, rendered, runToEnd, type Values } from "./chart.ts";
import { fakeKubernetes } from "./fake-kubernetes.ts";

const fields = { "spec.nodeName": "machine-7", "status.hostIP": "10.0.0.7" };
const machine = "/api/v1/nodes/machine-7";
const zone = (name: string) => ({ metadata: { labels: { "topology.kubernetes.io/zone": name } } });

function pod(values: Values, ordinal: number, folder: string): Pod {
  const testPod = new Pod(rendered(values), ordinal, { folder, fields });
  testPod.write("/var/run/secrets/kubernetes.io/serviceaccount/token", "secret-token\n");
  return testPod;
}

const advertised = (testPod: Pod): string[] =>
  testPod
    .config()
    .listeners.map(
      ({ name, advertisedHost, advertisedPort }) => `${name} ${advertisedHost} ${advertisedPort}`,
    );

describe("before a node starts", skipWhen(missingHelm), () => {
  it("its rack is the zone of its Kubernetes node", async () => {
    using scratch = temporaryFolder("ottla-chart-");
    await using kubernetes = await fakeKubernetes();
    kubernetes.objects.set(machine, zone("eu west=1\\a"));
    const testPod = pod({}, 1, scratch.path);
    const ran = await testPod.prepare({ KUBERNETES_API: kubernetes.url });
    expect(ran).toMatchObject({ status: 0, stderr: "" });
    expect(testPod.config().rack).toBe("eu west=1\\a");
    expect(kubernetes.requests).toEqual([{ path: machine, authorization: "Bearer secret-token" }]);
  });

  it("without a zone there is no rack, but a message", async () => {
    using scratch = temporaryFolder("ottla-chart-");
    await using kubernetes = await fakeKubernetes();
    kubernetes.objects.set(machine, { metadata: { labels: {} } });
    const testPod = pod({}, 0, scratch.path);
    const { status, stdout } = await testPod.prepare({ KUBERNETES_API: kubernetes.url });
    expect(stdout).toContain("machine machine-7 has no label topology.kubernetes.io/zone");
    expect([status, testPod.config().rack]).toEqual([0, null]);
  });

  it("a forbidden request ends the start, with a remedy in the message", async () => {
    using scratch = temporaryFolder("ottla-chart-");
    await using kubernetes = await fakeKubernetes();
    kubernetes.objects.set(machine, 403);
    const testPod = pod({}, 0, scratch.path);
    const { status, stderr } = await testPod.prepare({ KUBERNETES_API: kubernetes.url });
    expect(stderr).toContain("let the service account get nodes, or set rack.source to pod or none");
    expect(status).toBe(1);
    expect(existsSync(testPod.at("/mnt/shared/config/server.properties"))).toBe(false);
  });

  it("a request is retried when the API is temporarily unavailable", async () => {
    using scratch = temporaryFolder("ottla-chart-");
    await using kubernetes = await fakeKubernetes();
    kubernetes.objects.set(machine, 503);
    const testPod = pod({}, 0, scratch.path);
    const preparing = testPod.prepare({ KUBERNETES_API: kubernetes.url });
    await until("the script has called Kubernetes", () => kubernetes.requests.length > 0);
    kubernetes.objects.set(machine, zone("b"));
    expect((await preparing).status).toBe(0);
    expect(testPod.config().rack).toBe("b");
  });

  it("its rack can be a label of the pod", async () => {
    using scratch = temporaryFolder("ottla-chart-");
    const label = { "metadata.labels['topology.kubernetes.io/zone']": "c" };
    const manifests = rendered({ rack: { source: "pod" } });
    const testPod = new Pod(manifests, 0, { folder: scratch.path, fields: label });
    expect((await testPod.prepare()).status).toBe(0);
    expect(testPod.config().rack).toBe("c");
    expect(manifests.ofKind("ClusterRole")).toEqual([]);
  });

  it.each<[string, object, string]>([
    ["a node port of its Kubernetes node", {}, "10.0.0.7 32094"],
    ["a node port of one common host", { hosts: ["kafka.example.org"] }, "kafka.example.org 32094"],
    ["a node port of its own host", { hosts: ["a.example", "b.example", "c.example"] }, "c.example 32094"],
    ["its load balancer", { type: "LoadBalancer", hosts: ["a", "b", "fd00::7"], port: 443 }, "fd00::7 443"],
  ])("external clients get %s", async (_, external, address) => {
    using scratch = temporaryFolder("ottla-chart-");
    const values = { rack: { source: "none" }, external: { enabled: true, ...external } };
    const testPod = pod(values, 2, scratch.path);
    expect((await testPod.prepare()).status).toBe(0);
    const inside = "PLAINTEXT events-ottla-2.events-ottla-nodes.streams.svc.cluster.local 9092";
    expect(advertised(testPod)).toEqual([inside, `EXTERNAL ${address}`]);
    expect(testPod.config().listeners[1]).toMatchObject({ host: "0.0.0.0", port: 9094 });
  });
});

/** Runs the preStop hook of the chart with other addresses. */
const runHook = (seconds: string, addresses: readonly string[]) =>
  runToEnd(process.execPath, [join(chart, "files/before-stop.mjs"), seconds, ...addresses], {});

describe("before a node stops", () => {
  const metric = "kafka_server_replicamanager_underreplicatedpartitions";

  it("does not wait when every partition of a real cluster is in sync", async () => {
    await using running = await runCluster({ brokers: 1 });
    const address = `http://${running.cluster.brokers[0]!.http}/metrics`;
    expect(await (await fetch(address)).text()).toMatch(new RegExp(`^${metric} 0$`, "m"));
    expect(await runHook("60", [address])).toEqual({ status: 0, stdout: "", stderr: "" });
  }, 60_000);

  it.each([
    [0, "not waiting any longer: another node has only just started\n"],
    [31, ""],
  ])("waits for DNS only if another node is new: %i s old", async (age, stdout) => {
    await using server = createServer((_, response) => {
      response.end(`${metric} 0\nprocess_start_time_seconds ${Date.now() / 1_000 - age}\n`);
    });
    // The script takes 127.0.0.1 for its own node.
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.2", resolve));
    const address = `http://127.0.0.2:${(server.address() as AddressInfo).port}/metrics`;
    expect(await runHook("0", [address])).toMatchObject({ status: 0, stdout });
  });

  it("waits while any node reports an under-replicated partition", async () => {
    let underReplicated = 2;
    let requests = 0;
    const server = createServer((_, response) => {
      requests += 1;
      response.end(`# HELP ${metric} text\n${metric} ${underReplicated}\n`);
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const address = `http://localhost:${(server.address() as AddressInfo).port}/metrics`;
    let isOver = false;
    const over = runHook("60", ["http://127.0.0.1:1/metrics", address]).then((ran) => {
      isOver = true;
      return ran;
    });
    await until("the script has sent three requests", () => requests >= 3);
    expect(isOver).toBe(false);
    underReplicated = 0;
    expect(await over).toEqual({ status: 0, stdout: "", stderr: "" });
    underReplicated = 1;
    const { status, stdout } = await runHook("1", [address]);
    expect(stdout).toContain("not waiting any longer: 1 partitions are under-replicated");
    expect(status).toBe(0);
    server.close();
  });

  it("does not delay a stop for long when no node responds", async () => {
    const { status, stdout } = await runHook("1", ["http://127.0.0.1:1/metrics", "http://no.such.invalid/"]);
    expect(stdout).toContain("no node answers");
    expect(status).toBe(0);
  });
});

describe("the test of the chart", () => {
  it("succeeds once each node is ready", async () => {
    await using running = await runCluster({ brokers: 1 });
    const address = `http://${running.cluster.brokers[0]!.http}/readyz`;
    const ran = await runToEnd(process.execPath, [join(chart, "files/all-ready.mjs"), address], {});
    expect(ran).toEqual({ status: 0, stdout: `${address}: ready\n`, stderr: "" });
  }, 60_000);
});
