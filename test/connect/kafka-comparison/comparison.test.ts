// test: transforms, converters and patterns give the answers that record.ts got from Apache Kafka 4.3.1.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { comparable, ourResult, type Result } from "./answers.ts";
import type { Question } from "./questions.ts";

const cases = readFileSync(new URL("recorded.jsonl", import.meta.url), "utf8")
  .trimEnd()
  .split("\n")
  .map((line) => JSON.parse(line) as Question & { kafka: Result });

it.each([...Map.groupBy(cases, ({ type }) => type)])("%s answers as in Apache Kafka", (_type, group) => {
  for (const one of group) {
    expect(comparable(one, ourResult(one)), JSON.stringify(one)).toEqual(comparable(one, one.kafka));
  }
});
