// test: the codec of Produce reads and writes the same as the compiled codec, in every version, and refuses
// the same damaged bytes.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { arbitraryMessage, versionsOf } from "../../test/support/arbitrary-message.ts";
import { ProtocolError } from "../errors.ts";
import { apis } from "./apis.ts";
import { readPlan, structWrite } from "./compile.ts";
import { encodeResponse } from "./frames.ts";
import type { ProduceResponse } from "./generated/messages.ts";
import { encodePlainProduceResponse, produceRequestRead } from "./produce-codec.ts";
import { Reader } from "./reader.ts";
import { isFlexible } from "./schema.ts";
import { joinChunks, Writer } from "./writer.ts";

const { request: produceRequest, response: produceResponse } = apis.Produce;

function readOrRefusal(read: (reader: Reader) => unknown, bytes: Uint8Array): unknown {
  const reader = new Reader(bytes, 0);
  try {
    return { value: read(reader), left: reader.left };
  } catch (error) {
    if (error instanceof ProtocolError) return "refused";
    throw error;
  }
}

function tableWrite(schema: typeof produceRequest, version: number) {
  const flexible = isFlexible(schema, version);
  return structWrite(schema, { version, flexible, strict: schema.kind !== "response" }, schema.name);
}

function written(write: (writer: Writer, value: unknown) => void, value: unknown): Uint8Array {
  const writer = new Writer(64);
  write(writer, value);
  return Buffer.from(joinChunks(writer.finish()));
}

const noLeader = { leaderId: -1, leaderEpoch: -1 };
const success = { errorCode: 0, errorMessage: null, recordErrors: [], currentLeader: noLeader };
const int32 = fc.integer();
const int64 = fc.oneof(fc.integer({ min: -1, max: 9 }), fc.maxSafeInteger());
const partition = fc
  .record({ index: int32, baseOffset: int64, logAppendTimeMs: int64, logStartOffset: int64 })
  .map((numbers) => ({ ...numbers, ...success }));
const topic = fc.record({ name: fc.string(), partitionResponses: fc.array(partition, { maxLength: 3 }) });
const plainResponse = fc
  .record({ responses: fc.array(topic, { maxLength: 3 }), throttleTimeMs: int32 })
  .map((fields): ProduceResponse => ({ ...fields, nodeEndpoints: [] }));

/** One topic with one partition, unless `sizes` has other numbers. */
function responseWith(change: object, { topics = 1, partitions = 1, name = "t" } = {}): ProduceResponse {
  const one = { index: 1, baseOffset: 2, logAppendTimeMs: 3, logStartOffset: 4, ...success, ...change };
  const responses = Array(topics).fill({ name, partitionResponses: Array(partitions).fill(one) });
  return { responses, throttleTimeMs: 5, nodeEndpoints: [] };
}

function expectSameFrame(version: number, correlationId: number, body: ProduceResponse): void {
  const compiled = encodeResponse({ api: apis.Produce, version, correlationId, body });
  const own = encodePlainProduceResponse(version, correlationId, body);
  expect(own && Buffer.from(own).toString("hex")).toBe(Buffer.from(compiled).toString("hex"));
}

describe("the codec of Produce", () => {
  for (const version of versionsOf(produceRequest)) {
    const compiled = readPlan(
      produceRequest,
      version,
      isFlexible(produceRequest, version),
      "ProduceRequest",
    ).read;
    const own = produceRequestRead(version);

    it(`reads requests of version ${version}, valid or damaged`, () => {
      const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 });
      fc.assert(
        fc.property(arbitraryMessage(produceRequest, version), damage, fc.nat(4), (message, changes, cut) => {
          const bytes = written(tableWrite(produceRequest, version), message);
          for (const [at, value] of changes) bytes[at % bytes.length] = value;
          const left = bytes.subarray(0, bytes.length - Math.min(bytes.length, cut));
          expect(readOrRefusal(own, left)).toEqual(readOrRefusal(compiled, left));
        }),
        { numRuns: 300 },
      );
    });

    it(`writes plain responses of version ${version}`, () => {
      fc.assert(fc.property(int32, plainResponse, (id, body) => expectSameFrame(version, id, body)));
      for (const size of [126, 127, 128, 300]) {
        for (const sizes of [{ topics: size }, { partitions: size }, { name: "n".repeat(size) }])
          expectSameFrame(version, 7, responseWith({}, sizes));
      }
      expectSameFrame(version, 7, responseWith({}, { name: "n".repeat(16_382) }));
    });

    it(`writes any response of version ${version} correctly or not at all`, () => {
      fc.assert(
        fc.property(arbitraryMessage(produceResponse, version), (message) => {
          const body = message as unknown as ProduceResponse;
          if (encodePlainProduceResponse(version, 7, body) !== null) expectSameFrame(version, 7, body);
        }),
      );
    });
  }

  it("leaves every other response to the compiled codec", () => {
    const others = [
      responseWith({ errorCode: 6 }),
      responseWith({ errorMessage: "" }),
      responseWith({ recordErrors: [{ batchIndex: 0, batchIndexErrorMessage: null }] }),
      responseWith({ currentLeader: { leaderId: 1, leaderEpoch: -1 } }),
      responseWith({ currentLeader: { leaderId: -1, leaderEpoch: 1 } }),
      responseWith({ index: 2 ** 31 }),
      responseWith({ baseOffset: 0.5 }),
      responseWith({ logAppendTimeMs: undefined }),
      responseWith({ logStartOffset: 2 ** 63 }),
      responseWith({}, { name: "é" }),
      responseWith({}, { name: "n".repeat(16_383) }),
      responseWith({}, { topics: 16_383 }),
      responseWith({}, { partitions: 16_383 }),
      { ...responseWith({}), throttleTimeMs: 0.5 },
      { ...responseWith({}), nodeEndpoints: [{ nodeId: 1, host: "h", port: 1, rack: null }] },
    ];
    for (const body of others) expect(encodePlainProduceResponse(12, 7, body)).toBeNull();
  });
});
