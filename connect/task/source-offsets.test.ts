// test: source offsets become ready to store in the same order as in Kafka Connect.
import { describe, expect, it } from "vitest";
import { casesOf } from "../../test/connect/case-data.ts";
import { SourceOffsets } from "./source-offsets.ts";

describe("offsets of a source", () => {
  it.each(casesOf("source-commit"))("$name", ({ input, expected }) => {
    const offsets = new SourceOffsets<number>();
    const sent = new Map(
      (input.sent as string[]).map((text) => {
        const [part = "", offset] = text.split(":");
        return [text, offsets.submit(part, Number(offset))];
      }),
    );
    for (const text of input.acked) offsets.written(sent.get(text)!);
    expect(Object.fromEntries(offsets.take())).toEqual(expected.commit);
  });
});
