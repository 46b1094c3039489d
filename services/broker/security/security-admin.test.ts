// test: a broker's handlers for ACLs, users and quotas, with a controller whose responses can be lost and
// whose changes reach the broker late.
import { describe, expect, it } from "vitest";
import { blockingHashes } from "../../../base/real/hashes.ts";
import { virtualEnv } from "../../../base/virtual/world.ts";
import { prepareForwarded } from "../../../cluster/controller/forwarded-requests.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { RequestOf } from "../../../proto/kafka/apis.ts";
import type { ForwardRequest, PeerCaller } from "../../../proto/peer/peer-api.ts";
import { DecisionHarness } from "../../../test/support/controller/decision-harness.ts";
import {
  aclWith,
  creationOf,
  deletionOf,
  quotaEntryOf,
  upsertionOf,
} from "../../../test/support/controller/security-requests.ts";
import { ControllerChannel } from "../../membership/controller-channel.ts";
import type { BrokerDeps } from "../deps.ts";
import { handleCreateAcls, handleDeleteAcls } from "./acls.ts";
import { handleAlterQuotas, handleDescribeQuotas } from "./quotas.ts";
import { handleAlterUsers, handleDescribeUsers } from "./users.ts";

function mutationQuota(): never {
  throw new Error("these requests do not count as mutations");
}

function setUp() {
  const { world, env } = virtualEnv({ seed: 1 });
  const { clock, random } = env;
  const harness = DecisionHarness.withBrokers(1);
  const faults = { lostResponses: 0, applyAfterMs: 300, leader: 2, isOlder: false };
  const watchers = new Set<() => void>();
  const watch = (watcher: () => void) => {
    watchers.add(watcher);
    return () => void watchers.delete(watcher);
  };
  const metadata = { image: harness.image, isComplete: true, isCurrent: true, watch };
  const forward = async (request: ForwardRequest) => {
    if (faults.isOlder)
      return { errorCode: ErrorCode.UNSUPPORTED_VERSION, body: new Uint8Array(0), metadataEnd: 0 };
    const context = {
      settings: harness.settings,
      random,
      hashes: blockingHashes,
      quorum: () => [],
      mutationQuota,
    };
    const body = harness.commit(prepareForwarded(request, context)!(harness.image));
    const { image } = harness;
    clock.after(faults.applyAfterMs, () => {
      metadata.image = image;
      for (const watcher of [...watchers]) watcher();
    });
    if (faults.lostResponses-- > 0) throw new Error("the connection was reset");
    return { errorCode: ErrorCode.NONE, body, metadataEnd: image.end };
  };
  const controller = new ControllerChannel({
    clock,
    random,
    broker: { nodeId: 1, epoch: 1 },
    leaderId: () => faults.leader,
    connect: () => ({ forward }) as unknown as PeerCaller,
    local: null,
  });
  const deps = { nodeId: 1, clock, metadata, controller } as unknown as BrokerDeps;
  const signal = { cancelled: false };
  type Handler<Req, Res> = (deps: BrokerDeps, request: Req, context: RequestContext) => Promise<Res>;
  const call = <Req, Res>(handle: Handler<Req, Res>, request: Req, apiVersion = 1): Promise<Res> => {
    const context = { apiVersion, clientId: "", principal: "User:admin", signal } as RequestContext;
    return world.run(handle(deps, request, context));
  };
  const alterUsers = (change: Partial<RequestOf<"AlterUserScramCredentials">>) =>
    call(handleAlterUsers, { deletions: [], upsertions: [], ...change }, 0);
  return { clock, harness, faults, metadata, deps, signal, call, alterUsers };
}

describe("a change of ACLs, users or quotas", () => {
  it("is acknowledged only after this broker has applied it", async () => {
    const { metadata, call, alterUsers } = setUp();
    await call(handleCreateAcls, creationOf([aclWith()]));
    expect(metadata.image.acls.size).toBe(1);
    await call(handleDeleteAcls, deletionOf([{}]));
    expect(metadata.image.acls.size).toBe(0);
    await alterUsers({ upsertions: [upsertionOf("alice")] });
    expect(metadata.image.scramUsers.size).toBe(1);
    const entries = [quotaEntryOf({ user: null }, { producer_byte_rate: 1 })];
    await call(handleAlterQuotas, { entries, validateOnly: false });
    expect(metadata.image.quotas.size).toBe(1);
  });

  it("times out if this broker does not get it", async () => {
    const { faults, call } = setUp();
    faults.applyAfterMs = 60_000;
    await expect(call(handleCreateAcls, creationOf([aclWith()]))).rejects.toMatchObject({
      errorName: "REQUEST_TIMED_OUT",
      message: "CreateAcls: the change is committed, but broker 1 has not applied it yet",
    });
  });

  it("is refused with the remedy by a controller of an older release", async () => {
    const { faults, call } = setUp();
    faults.isOlder = true;
    await expect(call(handleCreateAcls, creationOf([aclWith()]))).rejects.toThrow("upgrade all nodes");
  });

  it("is not sent to the controller after its client has gone", async () => {
    const { clock, harness, faults, signal, call } = setUp();
    faults.leader = -1;
    clock.after(1_000, () => {
      signal.cancelled = true;
      faults.leader = 2;
    });
    await expect(call(handleCreateAcls, creationOf([aclWith()]))).rejects.toThrow("no longer waits");
    expect(harness.image.acls.size).toBe(0);
  });

  it("reports the deleted ACLs although the controller's first response was lost", async () => {
    const { faults, call } = setUp();
    await call(handleCreateAcls, creationOf([aclWith(), aclWith({ principal: "User:bob" })]));
    faults.lostResponses = 1;
    const request = deletionOf([{ principal: "User:bob" }, { principal: "User:carol" }]);
    const { filterResults } = await call(handleDeleteAcls, request);
    expect(filterResults).toMatchObject([
      { matchingAcls: [{ principal: "User:bob" }] },
      { matchingAcls: [] },
    ]);
  });

  it("reports a deleted user although the controller's first response was lost", async () => {
    const { faults, alterUsers } = setUp();
    await alterUsers({ upsertions: [upsertionOf("alice")] });
    faults.lostResponses = 1;
    const { results } = await alterUsers({
      deletions: ["alice", "bob"].map((name) => ({ name, mechanism: 1 })),
    });
    expect(results.map(({ errorCode }) => errorCode)).toEqual([ErrorCode.NONE, ErrorCode.RESOURCE_NOT_FOUND]);
  });
});

it("DescribeUserScramCredentials lists mechanisms, and refuses unknown and repeated names", async () => {
  const { deps, alterUsers } = setUp();
  await alterUsers({ upsertions: [upsertionOf("bob"), upsertionOf("alice", { iterations: 5000 })] });
  const describeUsers = (names: string[] | null) =>
    handleDescribeUsers(deps, { users: names?.map((name) => ({ name })) ?? null }).results;
  const found = { errorCode: 0, errorMessage: null };
  expect(describeUsers(null)).toEqual([
    { user: "alice", ...found, credentialInfos: [{ mechanism: 1, iterations: 5000 }] },
    { user: "bob", ...found, credentialInfos: [{ mechanism: 1, iterations: 4096 }] },
  ]);
  expect(describeUsers([])).toEqual(describeUsers(null));
  expect(describeUsers(["bob", "carol", "bob", "alice"]).map(({ errorCode }) => errorCode)).toEqual([
    92, 91, 0,
  ]);
});

it("DescribeClientQuotas filters by name, default and type, and refuses other filters", async () => {
  const { deps, call } = setUp();
  const entities = [{ user: "a" }, { user: null }, { user: "a", clientId: "c" }, { clientId: "c" }];
  const entries = entities.map((entity, index) => quotaEntryOf(entity, { producer_byte_rate: index + 1 }));
  await call(handleAlterQuotas, { entries, validateOnly: false });
  const rates = (strict: boolean, ...rows: [string, number, string | null][]) => {
    const components = rows.map(([entityType, matchType, match]) => ({ entityType, matchType, match }));
    return handleDescribeQuotas(deps, { components, strict }).entries!.map(({ values }) => values[0]!.value);
  };
  expect(rates(false)).toEqual([1, 2, 3, 4]);
  expect(rates(true)).toEqual([]);
  expect(rates(false, ["user", 0, "a"])).toEqual([1, 3]);
  expect(rates(true, ["user", 0, "a"])).toEqual([1]);
  expect(rates(false, ["user", 1, null])).toEqual([2]);
  expect(rates(true, ["user", 2, null])).toEqual([1, 2]);
  expect(rates(true, ["client-id", 0, "c"], ["user", 2, null])).toEqual([3]);
  expect(() => rates(false, ["group", 2, null])).toThrow(expect.objectContaining({ code: 35 }));
  expect(() => rates(false, ["user", 0, null])).toThrow("match type 0 with a name");
  expect(() => rates(false, ["user", 3, null])).toThrow("match type 0 with a name");
  expect(() => rates(false, ["user", 2, null], ["ip", 2, null])).toThrow("cannot be combined");
});
