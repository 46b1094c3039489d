// test: Java's regular expressions. test/connect/kafka-comparison compares generated ones with Java itself.
import { expect, it } from "vitest";
import { matchTopics } from "../../client/group/group-options.ts";
import { javaPattern } from "./java-pattern.ts";

it.each([
  [String.raw`db\.(?<schema>\w+)\.(?<table>\w+)`, "copy_${table}", "copy_orders"],
  [String.raw`(\p{Alpha}+)\..*`, "$1", "db"],
  [String.raw`(?i)DB\Q.\E(?!internal)(.*)`, "$10", "shop.orders0"],
  ["(.*?)", "x-$1", "x-db.shop.orders"],
])("%s is replaced with %s as in Java", (regex, replacement, expected) => {
  expect(javaPattern(regex, "regex").replacer(replacement, "replacement")("db.shop.orders")).toBe(expected);
});

it.each(["$2", "${table}", "a$", "a\\"])("refuses the replacement %s", (replacement) => {
  expect(() => javaPattern("(a)", "regex").replacer(replacement, "replacement")).toThrow(
    "configuration replacement",
  );
});

it.each(["*.csv", "(a", "a)", "[a", "\\y", "\\p{InGreek}", "((a{99}){99}){99}", "(".repeat(5_000)])(
  "refuses an invalid or huge pattern (%#)",
  (regex) => expect(() => javaPattern(regex, "topics.regex")).toThrow("configuration topics.regex"),
);

it.each(["(a+)+b", "(a|aa)*b", "(.*a){20}b", "(?!x)(a*)*b", "(?=(a+)+b).*"])(
  "a pattern that backtracks is matched quickly: %s",
  (regex) => expect(javaPattern(regex, "regex").test("a".repeat(249))).toBe(false),
);

it("gives up on a backreference that backtracks, and names the option", () => {
  expect(() => javaPattern("(a+)+\\1b", "regex").test("a".repeat(249))).toThrow(
    /configuration regex: it backtracks/,
  );
});

it("a consumer's subscription uses Java's syntax", () => {
  const topics = ["orders", "orders-dlq", "7"].map((name) => ({ name, isInternal: false }));
  expect(matchTopics(javaPattern(String.raw`(?!.*-dlq)\p{Alpha}.*+`, "topics.regex"), topics)).toEqual([
    "orders",
  ]);
});
