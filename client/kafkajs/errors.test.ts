// test: error classes and codes beside those of kafkajs, and the translation of native errors.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { innerModule, visible } from "../../test/kafkajs/links.ts";
import { brokerError, ClientError, ConnectionLostError, OffsetOutOfRangeError } from "../errors.ts";
import { protocolError, translateError } from "./error-translation.ts";
import * as errors from "./errors.ts";

const originals = innerModule("errors");
const { errorCodes, createErrorFromCode } = innerModule("protocol/error");

/** Two errors of kafkajs link to its own website. */
function withoutLink(error: Error): object {
  return { ...visible(error), helpUrl: undefined };
}

function ancestry(error: object): string[] {
  const parent = Object.getPrototypeOf(error);
  return parent === null ? [] : [parent.constructor.name, ...ancestry(parent)];
}

it("has the error classes of kafkajs, with the same ancestors and fields", () => {
  const names = Object.keys(originals).filter((name) => name.startsWith("KafkaJS"));
  expect(Object.keys(errors).sort()).toEqual(names.sort());
  const facts = { message: "text", type: "TYPE", code: 7, retriable: false, partitions: [{ error: {} }] };
  const details = { topic: "t", partition: 1, memberId: "m", retryCount: 2, retryTime: 3, broker: "b:1" };
  const more = { code: "E", host: "h", port: 4, correlationId: 5, createdAt: 6, sentAt: 7, apiKey: 8 };
  const rest = { pendingDuration: 9, unknownPartitions: [1], apiName: "A", cause: new Error("inner") };
  const calls = [[], ["text"], [new Error("text")], [facts], [facts, { ...details, ...more, ...rest }, 3]];
  for (const name of names) {
    for (const args of calls) {
      let theirs: Error;
      try {
        theirs = new originals[name](...args);
      } catch {
        continue;
      }
      const ours = Reflect.construct(Reflect.get(errors, name), args) as Error;
      expect(visible(ours), name).toEqual(withoutLink(theirs));
      expect(ancestry(ours)).toEqual(ancestry(theirs));
    }
  }
});

it("describes every error code as kafkajs does", () => {
  expect(errorCodes).toHaveLength(89);
  for (const { code } of errorCodes)
    expect(visible(translateError(brokerError("call", code)))).toEqual(
      withoutLink(createErrorFromCode(code)),
    );
  expect(visible(protocolError(999))).toEqual(visible(createErrorFromCode(999)));
});

describe("a native error", () => {
  const lost = new ConnectionLostError("lost", { host: "b", port: 1 }, {});
  const denied = brokerError("commit", ErrorCode.GROUP_AUTHORIZATION_FAILED);

  it.each([
    [brokerError("send", ErrorCode.PRODUCER_FENCED), { type: "INVALID_PRODUCER_EPOCH", code: 47 }],
    [brokerError("fetch", ErrorCode.UNKNOWN_TOPIC_ID), { code: 3, retriable: true }],
    [brokerError("create", 89), { type: "THROTTLING_QUOTA_EXCEEDED", code: 89 }],
    [new ClientError("RECORD_TOO_LARGE", "large"), { type: "MESSAGE_TOO_LARGE", retriable: false }],
    [new ClientError("TIMED_OUT", "late", { cause: denied }), { code: 30 }],
    [new ClientError("TIMED_OUT", "late"), { name: "KafkaJSError", retriable: true }],
    [new ClientError("CLOSED", "closed"), { name: "KafkaJSNonRetriableError" }],
    [
      new ClientError("CLUSTER_UNREACHABLE", "none", { cause: new AggregateError([lost]) }),
      { name: "KafkaJSConnectionClosedError", message: "Closed connection", broker: "b:1", port: 1 },
    ],
    [
      new OffsetOutOfRangeError({ topic: "t", partition: 2, offset: 9 }, 0, 5),
      { name: "KafkaJSOffsetOutOfRange", topic: "t", partition: 2, code: 1 },
    ],
    [new ClientError("UNSUPPORTED_BY_BROKER", "DeleteAcls: no"), { apiKey: 31, apiName: "DeleteAcls" }],
  ])("is translated, and stays reachable without being a cause: %s", (native, expected) => {
    const error = translateError(native);
    expect(error).toMatchObject({ ...expected, cause: undefined });
    expect((error as errors.KafkaJSError).nativeError).toBe(native);
    expect(error.stack).toContain(native.message);
  });

  it("gives way to the program's own error", () => {
    const own = new TypeError("mine");
    expect(translateError(own)).toBe(own);
    expect(translateError(new ClientError("LISTENER_FAILED", "failed", { cause: own }))).toBe(own);
  });
});
