// test: a record of a source keeps the bytes that its buffers held when it was yielded.
import { expect, it } from "vitest";
import { createConverter } from "../data/converters.ts";
import { RecordPath } from "./record-path.ts";

it("a reused buffer does not change the records of a source", () => {
  const bytes = createConverter(
    "org.apache.kafka.connect.converters.ByteArrayConverter",
    {},
    "value.converter",
  );
  const path = new RecordPath({ key: bytes, value: bytes, header: bytes, transforms: [] }, "out");
  const scratch = Buffer.alloc(1);
  const records = [..."abc"].map((text) => {
    scratch.write(text);
    return path.toTopic({ key: scratch, value: scratch, headers: { h: scratch } })!;
  });
  const texts = records.map(
    ({ key, value, headers }) => `${Buffer.concat([key!, value!, headers![0]!.value!])}`,
  );
  expect(texts).toEqual(["aaa", "bbb", "ccc"]);
});
