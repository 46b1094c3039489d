// test: source offsets are stored in Kafka Connect's format.
import { describe, expect, it } from "vitest";
import { casesOf } from "../../test/connect/case-data.ts";
import { offsetRecord } from "./offset-table.ts";

describe("the offset topic", () => {
  it.each(casesOf("offsets-topic"))("$name", ({ input, expected }) => {
    expect(offsetRecord(input.connector, input.partition, input.offset)).toEqual(expected);
  });
});
