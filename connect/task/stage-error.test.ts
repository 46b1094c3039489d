// test: dead letters have Kafka Connect's headers.
import { describe, expect, it } from "vitest";
import { casesOf, expectLike } from "../../test/connect/case-data.ts";
import { DataError } from "../errors.ts";
import { deadLetterHeaders, type Stage, StageError } from "./stage-error.ts";

describe("dead letters", () => {
  it.each(casesOf("dead-letter").filter(({ expected }) => "__connect.errors.topic" in expected.headers))(
    "$name",
    ({ input, expected }) => {
      const { topic, partition, offset, connector, task, stage } = input;
      const cause = new DataError("not valid JSON");
      const className = expected.headers["__connect.errors.class.name"];
      const details = {
        stage: stage as Stage,
        className,
        cause,
        place: { topic, partition, offset },
        content: null,
      };
      expectLike(deadLetterHeaders(details, connector, task), expected.headers);
    },
  );
});

it("the error for a source's record begins with the cause, and leaves out a long offset", () => {
  const error = new StageError({
    stage: "TASK_POLL",
    className: "folder-source",
    cause: new DataError("a.csv: no price."),
    place: null,
    source: { partition: { folder: "in" }, after: { done: "f00d".repeat(100) } },
    content: undefined,
  });
  expect(error.located).toBe(
    "the connector could not read a record (TASK_POLL, folder-source): a.csv: no price. " +
      'It is a record of {"folder":"in"}.',
  );
  expect(error.recordId).toContain("f00d");
});
