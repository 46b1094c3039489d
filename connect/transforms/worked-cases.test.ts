// test: transforms, predicates, converters and headers do what Kafka Connect's do.
import { describe, expect, it } from "vitest";
import {
  type Case,
  casesOf,
  expectData,
  expectLike,
  plainData,
  recordOf,
} from "../../test/connect/case-data.ts";
import { createConverter } from "../data/converters.ts";
import { ConfigError, DataError } from "../errors.ts";
import { requireOptions } from "../options.ts";
import { findType, predicates, transforms } from "./known-transforms.ts";

const errorKinds: Readonly<Record<string, unknown>> = {
  DataException: DataError,
  ConfigException: ConfigError,
};

/** Kafka changes the value in these cases. transforms.test.ts and converters.test.ts have Ottla's results. */
const lossy = [
  "cast-int8-wraps-silently",
  "cast-string-yes-to-boolean",
  "header-null",
  "header-leading-zeros-are-lost",
];
const isKept = ({ name }: Case): boolean => !lossy.includes(name);

function expectError(run: () => unknown, expected: { kind: string; message?: string }): void {
  let found: unknown = null;
  try {
    run();
  } catch (error) {
    found = error;
  }
  expect(found).toBeInstanceOf(errorKinds[expected.kind]);
  if (expected.message !== undefined) expectLike((found as Error).message, expected.message);
}

function runTransform({ type, config, input }: Case) {
  const found = findType(transforms, type, "type");
  const apply = found.create(requireOptions(found.options, config));
  return input === undefined ? null : apply(recordOf(input));
}

describe("transforms", () => {
  it.each(casesOf("smt").filter(isKept))("$name", (one) => {
    const { expected, error } = one;
    if (error !== undefined) return expectError(() => runTransform(one), error);
    const found = runTransform(one);
    if (expected === null) return expect(found).toBe(null);
    if (expected.topic !== undefined) expect(found!.topic).toBe(expected.topic);
    if (expected.timestamp !== undefined) expect(found!.timestamp).toBe(expected.timestamp);
    if (expected.key !== undefined) {
      expectData({ schema: found!.keySchema, value: found!.key }, expected.key);
    }
    if (expected.value !== undefined) {
      expectData({ schema: found!.valueSchema, value: found!.value }, expected.value);
    }
    if (expected.headers === undefined) return;
    expect(found!.headers.map(({ key }) => key)).toEqual(expected.headers.map((item: Case) => item.key));
    for (const [index, header] of found!.headers.entries()) expectData(header, expected.headers[index]);
  });
});

describe("predicates", () => {
  it.each(casesOf("predicate"))("$name", ({ type, config, input, expected }) => {
    const found = findType(predicates, type, "type");
    expect(found.create(requireOptions(found.options, config))(recordOf(input))).toBe(expected);
  });
});

const bytesOf = (given: unknown): Buffer | null => {
  if (given === null) return null;
  return typeof given === "string" ? Buffer.from(given) : (plainData({ payload: given }).value as Buffer);
};

describe("converters", () => {
  it.each(casesOf("converter", "header").filter(isKept))(
    "$name",
    ({ type, config, input, expected, error, writtenAgain }) => {
      const converter = createConverter(type, config, "value.converter");
      const isRead = "bytes" in input;
      const run = () =>
        isRead ? converter.read(bytesOf(input.bytes)) : converter.write(plainData(input.data));
      if (error !== undefined) return expectError(run, error);
      const found = run();
      if (isRead) expectData(found as ReturnType<typeof converter.read>, expected.data, true);
      else expect(found && Buffer.from(found as Uint8Array).toString()).toBe(expected.bytes);
      if (writtenAgain === undefined) return;
      const again = converter.write(found as ReturnType<typeof converter.read>);
      expect(Buffer.from(again!).toString()).toBe(writtenAgain);
    },
  );
});
