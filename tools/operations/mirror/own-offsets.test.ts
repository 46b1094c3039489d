// test: finding the offsets that only the target has, while a coordinator cannot or may not report them.
import { beforeEach, expect, it } from "vitest";
import { ErrorCode } from "../../../proto/errors.ts";
import { FakeCluster } from "../../../test/support/fakes/fake-cluster.ts";
import { connectEnd } from "./ends.ts";
import { type OwnOffset, offsetsOnlyHere } from "./own-offsets.ts";

let cluster: FakeCluster;
let messages: string[];

beforeEach(() => {
  cluster = new FakeCluster({ brokers: 3 });
  cluster.addTopic("orders", 1);
  cluster.groups.add("billing", { coordinator: 2 });
  cluster.groups.commit("billing", "orders", 0, 4, "");
  messages = [];
});

function fail(end: "source" | "target", api: string, code: number): void {
  cluster.fault = (request) =>
    request.clientId === end && request.api === api ? { kind: "code", code } : null;
}

/** Both ends are one cluster, so an offset is the target's own only if the source cannot read it. */
function lookUp(mayBeIncomplete = false): Promise<OwnOffset[]> {
  const connect = (clientId: string) =>
    connectEnd(cluster.client, { bootstrap: cluster.bootstrap, clientId });
  const ends = { source: connect("source"), target: connect("target") };
  const onMessage = (text: string) => messages.push(text);
  return cluster.world.run(offsetsOnlyHere(ends, new Set(["orders"]), { mayBeIncomplete, onMessage }));
}

it.each(["OffsetFetch", "DescribeGroups"])("rejects if %s keeps failing at the target", async (api) => {
  fail("target", api, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS);
  await expect(lookUp()).rejects.toThrow(
    /no topic was emptied; run this command again.*COORDINATOR_LOAD_IN_PROGRESS/,
  );
});

it("rejects while a partition of the groups' topic is offline, or warns if told to go on", async () => {
  cluster.addTopic("__consumer_offsets", 2);
  await lookUp();
  expect(messages).toEqual([]);
  cluster.log("__consumer_offsets", 1).leader = -1;
  await expect(lookUp()).rejects.toThrow(
    /--force would lose those offsets\): there is no leader for __consumer_offsets-1$/,
  );
  await lookUp(true);
  expect(messages).toEqual([expect.stringMatching(/cannot be saved: .*__consumer_offsets-1$/)]);
});

it("names a group that the login may not describe at the target", async () => {
  fail("target", "OffsetFetch", ErrorCode.GROUP_AUTHORIZATION_FAILED);
  expect(await lookUp()).toEqual([]);
  expect(messages).toEqual([expect.stringMatching(/needs DESCRIBE.*: billing$/)]);
});

it.each([
  ["COORDINATOR_LOAD_IN_PROGRESS", false],
  ["GROUP_AUTHORIZATION_FAILED", false],
  ["GROUP_ID_NOT_FOUND", true],
] as const)("saves an offset if the source answers %s (confirmed: %s)", async (name, isConfirmed) => {
  fail("source", "OffsetFetch", ErrorCode[name]);
  expect(await lookUp()).toEqual([
    { groupId: "billing", isShareGroup: false, topic: "orders", partition: 0, offset: 4, isConfirmed },
  ]);
});
