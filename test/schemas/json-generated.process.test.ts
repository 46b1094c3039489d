// test: many more generated JSON Schemas than `npm test` has time for.
import { it } from "vitest";
import { checkGeneratedSchemas, fuzzJsonSchemas } from "./json-generated.ts";

it("agrees with ajv on generated schemas and values", { timeout: 240_000 }, () =>
  checkGeneratedSchemas(1_000),
);
it("reads or refuses damaged schemas", { timeout: 240_000 }, () => fuzzJsonSchemas(5_000));
