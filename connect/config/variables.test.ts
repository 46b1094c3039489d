// test: variables are resolved as in Kafka Connect, except that one without a value is a problem.
import { expect, it } from "vitest";
import { casesOf } from "../../test/connect/case-data.ts";
import { resolveVariables } from "./variables.ts";

it.each(casesOf("config-provider"))("$name", ({ config: { providers }, input, expected }) => {
  const { config, problems } = resolveVariables(input, {
    providers: Object.keys(providers),
    lookUp: ({ provider, path, key }) => providers[provider][path]?.[key],
  });
  // Kafka leaves such a variable in place, and its text becomes the password.
  if (expected.value === input.value) expect(problems.get("value")).toMatch(/^value: \$\{.* has no value/);
  else expect([config, problems.size]).toEqual([expected, 0]);
});

it("leaves templates alone", () => {
  const raw = { a: "${topic}-${timestamp}", b: "${offset.at?string['HH:mm']}" };
  const { config, problems } = resolveVariables(raw, { providers: ["file"], lookUp: () => undefined });
  expect([config, problems.size]).toEqual([raw, 0]);
});
