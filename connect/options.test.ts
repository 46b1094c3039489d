// test: option families, and the reports about unimplemented and undeclared options.
import { describe, expect, it } from "vitest";
import { undeclaredOptions } from "./config/undeclared-options.ts";
import { source } from "./connector.ts";
import { family, ignored, integer, list, readOptions, unsupported } from "./options.ts";
import { tryOut } from "./try-out.ts";

const table = {
  exclude: list("Fields.", []),
  "limit.*": family(integer("A limit.")),
  "limit.*.bytes": family(list("Sizes.")),
  "limit.all": integer("All limits.", 0),
  retries: ignored("Retries never end.", "-1"),
  "ssl*": unsupported("There is no TLS.", "false"),
};

describe("readOptions", () => {
  it("assigns each key to the most specific name", () => {
    const config = { "t.limit.a": "1", "t.limit.a.bytes": "2,3", "t.limit.all": "4", "limit.b": "5" };
    expect(readOptions(table, config, "t.").values).toMatchObject({
      "limit.*": { "limit.a": 1 },
      "limit.*.bytes": { "limit.a.bytes": ["2", "3"] },
      "limit.all": 4,
    });
  });

  it("reports unimplemented options by their full key, without their values", () => {
    const config = { "t.retries": "3", "t.sslkey": "private", "t.ssl": "FALSE" };
    const { problems, warnings } = readOptions(table, config, "t.");
    expect([...problems]).toEqual([["t.sslkey", "t.sslkey cannot be honoured. There is no TLS."]]);
    expect([...warnings]).toEqual([["t.retries", "t.retries has no effect. Retries never end."]]);
  });
});

it.each([
  ["exlude", "a", "problems", "did you mean exclude?"],
  ["http.proxy.host", "proxy", "problems", "could expose data"],
  ["columnMask", "card", "problems", "could expose data"],
  ["tls.enabled", "false", "warnings", "has no effect"],
  ["confluent.topic.security.protocol", "SSL", "warnings", "has no effect"],
  ["author", "me", "warnings", "has no effect"],
] as const)("reports the undeclared %s=%s among the %s", (key, value, kind, message) => {
  const findings = undeclaredOptions(table, { [key]: value, "limit.x": "1" });
  expect(findings[kind].get(key)).toContain(message);
  expect(findings.problems.size + findings.warnings.size).toBe(1);
});

it("tryOut refuses unsupported options and returns warnings", async () => {
  const connector = source({ options: table, async *read() {} });
  await expect(tryOut(connector, { options: { sslmode: "require" } })).rejects.toThrow("cannot be honoured");
  const { warnings } = await tryOut(connector, { options: { retries: 1, "limit.a": 1 } });
  expect(warnings).toEqual(["retries has no effect. Retries never end."]);
});
