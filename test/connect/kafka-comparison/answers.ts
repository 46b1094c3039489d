// test: answers a question with our classes, in the form of Answers.java, and lists the intended differences.
import { isDeepStrictEqual } from "node:util";
import { createConverter } from "../../../connect/data/converters.ts";
import { parseJson } from "../../../connect/data/json-text.ts";
import { ConfigError, DataError } from "../../../connect/errors.ts";
import { requireOptions } from "../../../connect/options.ts";
import { javaPattern } from "../../../connect/transforms/java-pattern.ts";
import { findType, transforms } from "../../../connect/transforms/known-transforms.ts";
import type { Question } from "./questions.ts";

/** Null stands for an error. */
export type Result = readonly (string | null)[] | null;

const exact = createConverter("JsonConverter", { "replace.null.with.default": "false" }, "value.converter");
const headers = createConverter("SimpleHeaderConverter", {}, "header.converter");
const text = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();

function run({ type, config, input }: Question): Result {
  if (type === "Pattern") {
    const pattern = javaPattern(config.regex!, "regex");
    const groups = pattern.exec(input)?.map((group) => group ?? null);
    return groups === undefined
      ? []
      : [...groups, pattern.replacer(config.replacement!, "replacement")(input)];
  }
  if (type === "SimpleHeaderConverter") {
    const data = headers.read(Buffer.from(input));
    const kind = Array.isArray(data.value) ? "array" : input.startsWith("{") ? "map" : null;
    return [data.schema?.type ?? kind, text(headers.write(data))];
  }
  const { schema, value } = exact.read(Buffer.from(input));
  if (type === "JsonConverter")
    return [text(createConverter(type, config, "value.converter").write({ schema, value }))];
  const { options, create } = findType(transforms, type, "type");
  const position = { topic: "t", partition: 1, offset: 7, timestamp: 1735603200123 };
  const given = { ...position, key: null, keySchema: null, value, valueSchema: schema, headers: [] };
  const record = create(requireOptions(options, config))(given)!;
  return [
    record.topic,
    text(exact.write({ schema: record.keySchema, value: record.key })),
    text(exact.write({ schema: record.valueSchema, value: record.value })),
    ...record.headers.map((header) => text(headers.write(header))),
  ];
}

export function ourResult(question: Question): Result {
  try {
    return run(question);
  } catch (error) {
    if (error instanceof DataError || error instanceof ConfigError) return null;
    throw error;
  }
}

/** Java's maps have no order, so JSON is compared by value. */
export function comparable({ type }: Question, answer: Result): unknown {
  if (type === "Pattern" || type === "SimpleHeaderConverter") return answer;
  const isJson = (index: number): boolean => type === "JsonConverter" || index === 1 || index === 2;
  return answer?.map((item, index) => (item !== null && isJson(index) ? parseJson(item) : item)) ?? null;
}

export function agrees(question: Question, kafka: Result): boolean {
  return isDeepStrictEqual(comparable(question, ourResult(question)), comparable(question, kafka));
}

/** Where Ottla is meant to differ. docs/guide/connect/transforms.md has the reasons. */
export function isIntendedDifference(question: Question, kafka: Result): boolean {
  const { type, config, input } = question;
  if (type === "Pattern") {
    // Java keeps what a lookaround or atomic group captured on a path that failed later, and drops the empty
    // capture of some loops. Whether the pattern matches, and what its outer group captures, must agree.
    const isAffected = /\(\?[=!><][^n]|[*?]\+|\)[*{]/.test(config.regex!);
    return isAffected && isDeepStrictEqual(ourResult(question)?.slice(0, 2), kafka?.slice(0, 2));
  }
  // Kafka's header parser stumbles over null, and changes the digits of some numbers.
  if (type === "SimpleHeaderConverter") return input.includes("null") || ourResult(question)?.[1] === input;
  // Kafka wraps numbers that are too large, and takes any text but "true" for false.
  if (type.startsWith("Cast") && kafka !== null)
    return ourResult(question) === null || (/boolean/i.test(config.spec!) && /"a":"/.test(input));
  // Kafka refuses these; we write JSON, mask a struct's fields, and keep the scale of a decimal.
  if (type.startsWith("Cast"))
    return kafka === null && /a ?: ?string/i.test(config.spec!) && /"a":[[{]|"default":\[/.test(input);
  if (type.startsWith("MaskField"))
    return kafka === null && /Decimal|"field":"a","type":"struct"/.test(input);
  // We also extract from maps.
  if (type.startsWith("ExtractField")) return kafka === null && input.includes('"type":"map"');
  // Kafka writes 153 ms as .000153, and reads dates that do not exist or that do not fit the pattern.
  if ((config.format ?? config["timestamp.format"])?.includes("SSSS")) return true;
  if (config.format !== undefined && input.includes('"payload":"') && ourResult(question) === null)
    return true;
  // The Julian calendar, and days of the week beyond 7.
  if (input.includes('"0000-')) return true;
  return config.format === "YYYY-ww-u" && /"\d{4}-\d\d-(\d\d)/.test(input) && !input.includes("2025");
}
