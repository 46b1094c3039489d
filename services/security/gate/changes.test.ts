// test: what the audit log says about requests that time out, and which changes are routine.
import { expect, test, vi } from "vitest";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import { type ApiDefinition, apis, type ServedApiName } from "../../../proto/kafka/apis.ts";
import { decodeMessage, encodeMessage } from "../../../proto/kafka/codec.ts";
import { isRecorded, recordingChanges } from "./changes.ts";

const timeout = new BrokerError("REQUEST_TIMED_OUT", "too late");

/** `outcome` is the handler's response or error. */
async function recorded(name: ServedApiName, body: object, outcome: object) {
  const { request: schema } = apis[name] as ApiDefinition<unknown, unknown>;
  const apiVersion = apis[name].offered.max;
  const request = decodeMessage(schema, apiVersion, encodeMessage(schema, apiVersion, body));
  const add = vi.fn();
  const handle = async () => (outcome instanceof Error ? Promise.reject(outcome) : outcome);
  const context = { principal: "User:a", clientHost: "/::1", apiVersion, signal: {} } as RequestContext;
  const [settled] = await Promise.allSettled([recordingChanges(name, handle, { add })(request, context)]);
  expect(settled.status === "fulfilled" ? settled.value : settled.reason).toBe(outcome);
  return add.mock.calls.map(([{ what }, isRoutine]) => (isRoutine ? `routine: ${what}` : what));
}

test("a timeout names what may have changed", async () => {
  const doubt = "unknown: the request timed out, but may have deleted topic a";
  const body = { topics: [{ name: "a" }] };
  expect(await recorded("DeleteTopics", body, timeout)).toEqual([doubt]);
  const responses = [
    { name: "a", errorCode: ErrorCode.REQUEST_TIMED_OUT },
    { name: "b", errorCode: ErrorCode.NONE },
    { name: "c", errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
  ];
  expect(await recorded("DeleteTopics", body, { responses })).toEqual(["deleted topic b", doubt]);
});

const alwaysRecorded = (Object.keys(apis) as ServedApiName[]).filter(
  (name) => apis[name].offered !== null && isRecorded(name) && !/^(Sasl|Metadata|LeaveGroup)/.test(name),
);

test.each(alwaysRecorded)(
  "a timeout of %s leaves one event, and reaches the client unchanged",
  async (name) => {
    expect(await recorded(name, {}, timeout)).toEqual([expect.stringMatching(/unknown: /)]);
  },
);

test("a commit from outside a group is routine, and a member's is not recorded", async () => {
  const response = { topics: [{ name: "t", partitions: [{ errorCode: ErrorCode.NONE }] }] };
  const commit = (generationIdOrMemberEpoch: number) =>
    recorded("OffsetCommit", { groupId: "g", generationIdOrMemberEpoch }, response);
  expect([await commit(-1), await commit(0)]).toEqual([["routine: set offsets of group g in topic t"], []]);
});
