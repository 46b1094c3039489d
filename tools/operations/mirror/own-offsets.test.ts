// test: finding the offsets that only the target has, while a coordinator cannot or may not report them.
import { expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import { FakeCluster } from "../../../test/support/fakes/fake-cluster.ts";
import { connectEnd } from "./ends.ts";
import { type OwnOffset, offsetsOnlyHere } from "./own-offsets.ts";

/** Both ends are one cluster, so an offset is the target's own only if the source cannot read it. */
function lookUp(end: "source" | "target", api: string, code: number): Promise<OwnOffset[]> {
  const cluster = new FakeCluster({ brokers: 3 });
  cluster.addTopic("orders", 1);
  cluster.groups.add("billing", { coordinator: 2 });
  cluster.groups.commit("billing", "orders", 0, 4, "");
  cluster.fault = (request) =>
    request.clientId === end && request.api === api ? { kind: "code", code } : null;
  const connect = (clientId: string) =>
    connectEnd(cluster.client, { bootstrap: cluster.bootstrap, clientId });
  const ends = { source: connect("source"), target: connect("target") };
  return cluster.world.run(offsetsOnlyHere(ends, new Set(["orders"])));
}

it.each(["OffsetFetch", "DescribeGroups"])("rejects if %s keeps failing at the target", async (api) => {
  await expect(lookUp("target", api, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)).rejects.toThrow(
    /no topic was emptied; run this command again.*COORDINATOR_LOAD_IN_PROGRESS/,
  );
});

it("leaves out a group that the login may not see at the target", async () => {
  expect(await lookUp("target", "OffsetFetch", ErrorCode.GROUP_AUTHORIZATION_FAILED)).toEqual([]);
});

it("saves an offset that the source cannot confirm", async () => {
  expect(await lookUp("source", "OffsetFetch", ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)).toEqual([
    { groupId: "billing", isShareGroup: false, topic: "orders", partition: 0, offset: 4 },
  ]);
});
