// test: finding coordinators: many in one request, one by one with old brokers, and again after `forget`.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { FakeCluster, type FakeOptions } from "../../test/support/fakes/fake-cluster.ts";
import { readAdminOptions } from "../admin/admin-calls.ts";
import { Cluster } from "./cluster.ts";
import { Coordinators, lookUpCoordinator } from "./coordinators.ts";

function setUp(options: FakeOptions = {}) {
  const fake = new FakeCluster({ brokers: 2, ...options });
  const settings = readAdminOptions({ bootstrap: fake.bootstrap, requestTimeoutMs: 500 });
  const cluster = new Cluster(fake.client, settings);
  const coordinators = new Coordinators(cluster);
  const requests = () => fake.requests.filter(({ api }) => api === "FindCoordinator").map(({ body }) => body);
  return { fake, cluster, coordinators, requests, world: fake.world };
}

describe("coordinators", () => {
  it("are found with few requests, and cached", async () => {
    const { fake, coordinators, requests, world } = setUp();
    fake.groups.add("a", { coordinator: 2 });
    const ids = ["a", ...Array.from({ length: 1_500 }, (_, index) => `g${index}`), "a"];
    const found = await world.run(coordinators.findAll(ids));
    expect(found.size).toBe(1_501);
    expect(found.get("a")).toEqual({ id: 2, host: "b2", port: 9092 });
    expect(requests().map(({ coordinatorKeys }) => coordinatorKeys.length)).toEqual([1_000, 501]);
    await world.run(coordinators.findAll(ids));
    expect(requests()).toHaveLength(2);
    coordinators.forget("a");
    expect(coordinators.known("a")).toBe(null);
    await world.run(coordinators.findAll(ids));
    expect(requests()).toHaveLength(3);
  });

  it.each([3, 0])("are found one by one by brokers with FindCoordinator %i", async (version) => {
    const { coordinators, requests, world } = setUp({ versions: { FindCoordinator: version } });
    expect((await world.run(coordinators.findAll(["a", "b"]))).size).toBe(2);
    expect(requests().map(({ key }) => key)).toEqual(["a", "b"]);
  });

  it("that are not available are an error, which is not cached", async () => {
    const { fake, cluster, coordinators, world } = setUp();
    const code = ErrorCode.COORDINATOR_NOT_AVAILABLE;
    fake.fault = ({ api }) => (api === "FindCoordinator" ? { kind: "code", code } : null);
    const error = await world.run(lookUpCoordinator(cluster, "a").catch((reason) => reason));
    expect(error).toMatchObject({ errorName: "COORDINATOR_NOT_AVAILABLE", retriable: true });
    expect(error.message).toMatch(/^find the coordinator of group a: COORDINATOR_NOT_AVAILABLE/);
    expect((await world.run(coordinators.findAll(["a"]))).get("a")).toMatchObject({ code });
    fake.fault = () => null;
    expect((await world.run(coordinators.findAll(["a"]))).get("a")).toMatchObject({ id: 1 });
  });

  it("are forgotten when they cannot be reached, and not when they refuse a request", async () => {
    const { fake, coordinators, world } = setUp();
    await world.run(coordinators.findAll(["a"]));
    const coordinator = coordinators.known("a")!;
    const describeGroup = () =>
      world.run(coordinators.send(coordinator, ["a"], apis.DescribeGroups, { groups: ["a"] }));
    expect((await describeGroup()).groups).toHaveLength(1);
    const refused = coordinators.send(coordinator, ["a"], apis.DescribeAcls, {});
    await expect(world.run(refused)).rejects.toMatchObject({ code: "UNSUPPORTED_BY_BROKER" });
    expect(coordinators.known("a")).toBe(coordinator);
    fake.fault = ({ api }) => (api === "DescribeGroups" ? { kind: "cutBefore" } : null);
    await expect(describeGroup()).rejects.toMatchObject({ code: "CONNECTION_LOST" });
    expect(coordinators.known("a")).toBe(null);
  });
});
