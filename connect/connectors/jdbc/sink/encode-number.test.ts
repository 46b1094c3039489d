// test: numbers with a huge exponent, and Debezium's decimals without their schema.
import { expect, it } from "vitest";
import { DataError } from "../../../errors.ts";
import { columnTypeOf } from "./column-type.ts";
import { encodeValue } from "./encode-value.ts";

it.each([
  ["postgresql", "bigint"],
  ["postgresql", "numeric(10,2)"],
  ["postgresql", "numeric(3,-2)"],
  ["mysql", "double"],
  ["sqlite", "numeric"],
] as const)("refuses a huge exponent at once for %s's %s", (dialect, declared) => {
  const encode = (value: string) =>
    encodeValue({ value, schema: null }, columnTypeOf(dialect, declared), {
      dialect,
      zone: null,
      unit: null,
      binaryText: "auto",
      onGuess() {},
    });
  for (const value of ["1e999999999", "-1e-999999999"]) expect(() => encode(value)).toThrow(DataError);
  for (const value of ["0e999999999", "0e-999999999"]) expect(Number(encode(value))).toBe(0);
  expect(Number(encode("1200.000"))).toBe(1_200);
});

it.each(["AOE=", Buffer.from([0, 225])])("reads a VariableScaleDecimal without its schema: %j", (value) => {
  const data = { value: { scale: 2, value }, schema: null };
  const place = { dialect: "postgresql", zone: null, unit: null, binaryText: "auto", onGuess() {} } as const;
  expect(encodeValue(data, columnTypeOf("postgresql", "numeric"), place)).toBe("2.25");
});
