// test: dead letters have Kafka Connect's headers.
import { describe, it } from "vitest";
import { casesOf, expectLike } from "../../test/connect/case-data.ts";
import { DataError } from "../errors.ts";
import { deadLetterHeaders, type Stage } from "./stage-error.ts";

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
