// test: the list of APIs: keys and versions, the responses that carry an error, the error codes that older
// clients get, and the files that are generated from the list.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { messageTypes } from "../../scripts/generate-kafka-types.ts";
import { protocolDoc } from "../../scripts/generate-protocol-doc.ts";
import { versionsOf } from "../../test/support/arbitrary-message.ts";
import { ErrorCode, type ErrorName, errorName } from "../errors.ts";
import { buildErrorResponse, isVersionServed, replaceNewErrors } from "./api.ts";
import { type ApiDefinition, type ApiName, apiByKey, apis, offeredVersions } from "./apis.ts";
import { defaultMessage, encodeMessage } from "./codec.ts";
import { inVersions, type StructSchema } from "./schema.ts";

const readFile = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");

describe("the list of APIs", () => {
  it("names each API once, by its key", () => {
    for (const [name, api] of Object.entries<ApiDefinition>(apis)) {
      expect(api.name).toBe(name);
      expect(apiByKey(api.key)).toBe(api);
    }
    expect(apiByKey(9999)).toBe(null);
  });

  it("offers only versions that can be decoded", () => {
    for (const { apiKey, minVersion, maxVersion } of offeredVersions) {
      const { versions } = apiByKey(apiKey)!.request;
      expect(inVersions(versions, minVersion) && inVersions(versions, maxVersion)).toBe(true);
    }
  });

  it("offers the versions by which old clients enable features", () => {
    expect(apis.Produce.offered).toEqual({ min: 0, max: 12, serveFrom: 3 });
    expect(apis.InitProducerId.offered.min).toBe(0);
    expect(isVersionServed(apis.Produce, 2)).toBe(false);
    expect(isVersionServed(apis.Produce, 3)).toBe(true);
    expect(isVersionServed(apis.CreateDelegationToken, 1)).toBe(false);
    // Kafka's replica verification tool sends its newest version whatever the broker offers.
    expect(isVersionServed(apis.Fetch, apis.Fetch.request.versions.max)).toBe(true);
  });

  it("is what the generated files were written from", () => {
    expect(readFile("generated/messages.ts") === messageTypes(), "run scripts/generate-kafka-types.ts").toBe(
      true,
    );
    const doc = readFile("../../docs/reference/protocol.md");
    expect(doc === protocolDoc(), "run scripts/generate-protocol-doc.ts").toBe(true);
    expect(doc).toContain("| 0 | Produce | 0-12 (0-2 are advertised but refused) |");
  });
});

describe("a response that carries an error", () => {
  const error = { code: ErrorCode.NOT_CONTROLLER, message: "not here" };

  it("exists for each API that brokers serve", () => {
    const served = Object.values<ApiDefinition>(apis).filter(({ offered }) => offered !== null);
    expect(served.length).toBeGreaterThan(30);
    expect(served.filter(({ errorResponse }) => errorResponse === null)).toEqual([]);
  });

  it("can be encoded in every served version", () => {
    for (const api of Object.values<ApiDefinition>(apis)) {
      const response = buildErrorResponse(api, defaultMessage(api.request), error);
      if (response === null) continue;
      for (const version of versionsOf(api.response).filter((one) => isVersionServed(api, one)))
        expect(encodeMessage(api.response, version, response).length, api.name).toBeGreaterThan(0);
    }
  });

  it("gives the error to every item of the request", () => {
    const request = { ...defaultMessage(apis.DeleteTopics.request), topicNames: ["a", "b"] };
    const row = { errorCode: error.code, errorMessage: "not here" };
    expect(buildErrorResponse(apis.DeleteTopics, request, error)).toEqual({
      responses: [
        { name: "a", ...row },
        { name: "b", ...row },
      ],
    });
  });

  it("does not exist for a lost connection, nor for Metadata of all topics", () => {
    const lost = { code: ErrorCode.NETWORK_EXCEPTION, message: "" };
    expect(buildErrorResponse(apis.Heartbeat, defaultMessage(apis.Heartbeat.request), lost)).toBe(null);
    expect(buildErrorResponse(apis.Metadata, { topics: null }, error)).toBe(null);
  });
});

const newErrors: [api: ApiName, since: number, error: ErrorName, before: ErrorName][] = [
  ["Produce", 4, "KAFKA_STORAGE_ERROR", "NOT_LEADER_OR_FOLLOWER"],
  ["Produce", 11, "TRANSACTION_ABORTABLE", "INVALID_TXN_STATE"],
  ["InitProducerId", 4, "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"],
  ["AddPartitionsToTxn", 2, "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"],
  ["EndTxn", 2, "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"],
  ["TxnOffsetCommit", 4, "TRANSACTION_ABORTABLE", "INVALID_TXN_STATE"],
  ["Fetch", 6, "KAFKA_STORAGE_ERROR", "NOT_LEADER_OR_FOLLOWER"],
  ["ListOffsets", 5, "OFFSET_NOT_AVAILABLE", "LEADER_NOT_AVAILABLE"],
  ["Metadata", 6, "LISTENER_NOT_FOUND", "LEADER_NOT_AVAILABLE"],
  ["CreateTopics", 6, "THROTTLING_QUOTA_EXCEEDED", "REQUEST_TIMED_OUT"],
  ["CreatePartitions", 3, "THROTTLING_QUOTA_EXCEEDED", "REQUEST_TIMED_OUT"],
  ["DeleteTopics", 3, "TOPIC_DELETION_DISABLED", "INVALID_REQUEST"],
  ["DeleteTopics", 5, "THROTTLING_QUOTA_EXCEEDED", "REQUEST_TIMED_OUT"],
];

/** A struct with the fields of all versions, two items in each list, and `code` in every int16 and int32. */
function filledWith(code: number, { fields }: StructSchema): Record<string, unknown> {
  const entries = fields.map(({ name, type, isArray }) => {
    const make = (): unknown => {
      if (typeof type !== "string") return filledWith(code, type);
      return type === "int16" || type === "int32" ? code : null;
    };
    return [name, isArray ? [make(), make()] : make()];
  });
  return Object.fromEntries(entries);
}

/** The reference: finds the error codes by their names, without the schema. */
function withCodes(value: unknown, replace: (code: number) => number): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => withCodes(item, replace));
  const entries = Object.entries(value).map(([name, inner]) => [
    name,
    name === "errorCode" || name === "partitionErrorCode" ? replace(inner) : withCodes(inner, replace),
  ]);
  return Object.fromEntries(entries);
}

describe("error codes that older clients do not know", () => {
  it.each(newErrors)("%s before version %i: %s becomes %s", (name, since, error, before) => {
    const codesIn = (version: number): ErrorName[] => {
      const response = filledWith(ErrorCode[error], apis[name].response);
      replaceNewErrors(apis[name], version, response);
      const codes = new Set<number>();
      withCodes(response, (code) => codes.add(code).size);
      return [...codes].map(errorName);
    };
    expect(codesIn(since - 1)).toEqual([before]);
    expect(codesIn(since)).toEqual([error]);
  });

  it.each(Object.values<ApiDefinition>(apis))(
    "$name: every version changes these and nothing else",
    (api) => {
      const errors: ErrorName[] = [
        "NONE",
        "UNKNOWN_TOPIC_OR_PARTITION",
        ...api.newErrors.map((one) => one.error),
      ];
      for (const version of versionsOf(api.response)) {
        const tooNew = api.newErrors.filter(({ since }) => version < since);
        const codes = new Map<number, number>(
          tooNew.map((one) => [ErrorCode[one.error], ErrorCode[one.before]]),
        );
        for (const error of errors) {
          const response = filledWith(ErrorCode[error], api.response);
          const expected = withCodes(response, (code) => codes.get(code) ?? code);
          replaceNewErrors(api, version, response);
          expect(response).toStrictEqual(expected);
        }
      }
    },
  );

  it("skips fields that are missing or null, and looks at every item", () => {
    const responseWith = (errorCode: number) => ({
      responses: [
        {},
        { partitionResponses: null },
        { partitionResponses: [{}, { errorCode: 0 }, { errorCode }] },
      ],
    });
    const response = responseWith(ErrorCode.KAFKA_STORAGE_ERROR);
    replaceNewErrors(apis.Produce, 3, response);
    expect(response).toStrictEqual(responseWith(ErrorCode.NOT_LEADER_OR_FOLLOWER));
  });
});
