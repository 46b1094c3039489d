// test: the subject of a certificate, and the user name that it maps to, are those that Kafka computes.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { certificateNames } from "../../base/formats/certificate-names.ts";
import { parsePrincipalMapping } from "../../services/config/principal-mapping.ts";
import { ConfigError } from "../../services/config/setting-types.ts";

interface KafkaCase {
  readonly name: string;
  readonly kind: string;
  readonly rules: string;
  readonly checks: readonly { certificate: string; subject: string; expected: unknown }[];
}

const { cases } = JSON.parse(readFileSync(new URL("kafka-cases.json", import.meta.url), "utf8")) as {
  cases: KafkaCase[];
};
const subjectCases = cases.filter(({ kind }) => kind === "certificate");

function mapped(rules: string, subject: string): string | { error: string } {
  try {
    return parsePrincipalMapping("rules", rules)(subject) ?? { error: "no rule applies" };
  } catch (error) {
    if (error instanceof ConfigError) return { error: "invalid rules" };
    throw error;
  }
}

function element(tag: number, ...parts: Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const head = Buffer.of(tag, 0x83, 0, 0, 0);
  head.writeUIntBE(content.length, 2, 3);
  return Buffer.concat([head, content]);
}

/** Reads a certificate that has nothing but a subject with one attribute. */
function subjectWith(oid: Uint8Array, text: string): string {
  const attribute = element(0x30, element(6, oid), element(12, Buffer.from(text)));
  const empty = element(0x30);
  const signed = element(0x30, empty, empty, empty, empty, element(0x30, element(0x31, attribute)));
  return certificateNames(element(0x30, signed)).subject;
}

describe("subjects", () => {
  it.each(subjectCases)("$name", ({ checks }) => {
    for (const { certificate, expected } of checks)
      expect(`User:${certificateNames(Buffer.from(certificate, "base64")).subject}`).toBe(expected);
  });

  it("are read in linear time, since an untrusted client chooses them", () => {
    const commonName = Uint8Array.of(0x55, 4, 3);
    const text = `a${" ".repeat(500_000)}a`;
    expect(subjectWith(commonName, `  ${text}  `) === `CN=\\ \\ ${text}\\ \\ `).toBe(true);
    expect(() => subjectWith(Buffer.alloc(90_000, 0xff), "a")).toThrow("not valid DER");
  });

  it("are never read from a truncated certificate", () => {
    const der = Buffer.from(subjectCases[0]!.checks[0]!.certificate, "base64");
    for (let length = 0; length < der.length; length++)
      expect(() => certificateNames(der.subarray(0, length))).toThrow("not valid DER");
  });
});

describe("mapping rules", () => {
  it.each(cases.filter(({ kind }) => kind === "mapping"))("$name", ({ rules, checks }) => {
    for (const { subject, expected } of checks) expect(mapped(rules, subject)).toEqual(expected);
  });

  it("may have lookaround, named groups and optional groups", () => {
    const rules = "RULE:(?i)^cn\\=(?!admin)(?<name>\\w+)(,O=x)?$/$2$1-$3/ , RULE:^CN=(?<n>a.*)$/\\$$1/U";
    expect(mapped(rules, "CN=Bob")).toBe("Bob-$3");
    expect(mapped(rules, "CN=admin")).toBe("$ADMIN");
    // biome-ignore lint/suspicious/noTemplateCurlyInString: Java's syntax for a named group
    expect(mapped("RULE:^CN=(?<n>\\w+)(,O=x)?$/${n}$2/", "CN=a")).toBe("a");
  });

  it("do not match a subject by one of its lines", () => {
    for (const rules of ["RULE:^CN=admin$/admin/", "RULE:^(?=C)CN=admin$/admin/"])
      expect(mapped(rules, "CN=admin\nO=other")).toEqual({ error: "no rule applies" });
  });

  it.each([
    ["RULE:(unclosed/x/", /"RULE:\(unclosed\/x\/" is not valid/],
    ["RULE:CN=([a-z&&[^a]]+)/$1/", /intersections/],
    ["RULE:(?=C)\\hCN/x/", /is not valid/],
    ["RULE:CN=(.*)/$x/", /dollar sign/],
    ["DEFAULT,nonsense", /"nonsense" is not a rule/],
  ])("refuse %s", (rules, message) => {
    expect(() => parsePrincipalMapping("rules", rules)).toThrow(message);
  });
});
