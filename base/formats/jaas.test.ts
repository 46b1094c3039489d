// test: JAAS text, against the answers of Kafka's own parser.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { formatJaas, parseJaas, parseJaasFile } from "./jaas.ts";

interface Case {
  name: string;
  kind: string;
  checks: { text: string; expected: { error?: string } }[];
}

const file = new URL("../../test/security/kafka-cases.json", import.meta.url);
const cases = (JSON.parse(readFileSync(file, "utf8")).cases as Case[]).filter(({ kind }) => kind === "jaas");

describe("JAAS text", () => {
  it.each(cases)("is read as Kafka reads it: $name", ({ checks }) => {
    for (const { text, expected } of checks) {
      if (expected.error !== undefined) {
        expect(() => parseJaas(text)).toThrow(/^invalid JAAS text at column \d+: expected/);
        continue;
      }
      const entries = parseJaas(text).map((one) => ({ ...one, options: Object.fromEntries(one.options) }));
      expect(entries).toEqual([expected]);
    }
  });

  it.each([
    ['M required password="hunter2;', "column 21: the quote is never closed"],
    ["M required password=hunter2!x;", 'column 28: expected an option or ";" (put values in double quotes)'],
    ["M required password=my hunter2;", 'column 31: expected "=" after the name of an option'],
    ['M required\n password="hunter2"', 'line 2, column 20: expected ";"'],
    ["M required /* hunter2", "column 12: the comment is never closed"],
    ["", "column 1: expected the class name"],
  ])("locates the mistake in %j without quoting the text", (text, message) => {
    expect(() => parseJaas(text)).toThrow(message);
    expect(() => parseJaas(text)).not.toThrow("hunter2");
  });

  it("reads the sections of a file", () => {
    const sections = parseJaasFile(
      'KafkaServer {\n A required user_a="1";\n B required;\n};\n// x\ninside.KafkaServer { C optional; };',
    );
    expect([...sections].map(([name, entries]) => [name, entries.map(({ module }) => module)])).toEqual([
      ["KafkaServer", ["A", "B"]],
      ["inside.KafkaServer", ["C"]],
    ]);
    expect(() => parseJaasFile("KafkaServer { A required;")).toThrow("expected the class name");
    expect(() => parseJaasFile("KafkaServer { A required; }")).toThrow('expected ";" after the "}"');
  });

  it("reads back what it writes", () => {
    const entry = { module: "a.B", options: new Map([["user_a@b", "q\"\\\n;'/* é \\101"]]) };
    expect(parseJaas(formatJaas(entry))).toEqual([entry]);
  });
});
