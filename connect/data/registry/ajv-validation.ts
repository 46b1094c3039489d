// core: validates records with the optional package ajv, for `json.fail.invalid.schema`. ajv generates
// code from a schema, so nothing else uses it. Patterns run on RE2, which cannot backtrack.
import type { Ajv, Options } from "ajv";
import { quoted } from "../../../base/quoted.ts";
import { compilePattern } from "../../../registry/formats/json/patterns.ts";
import { type Draft, draftOf } from "../../../registry/formats/json/read-schema.ts";
import { parseJson } from "../../../registry/formats/json-text.ts";
import { ConfigError, DataError } from "../../errors.ts";
import type { Validation } from "./json-schema-mapping.ts";

function linearPattern(pattern: string): { test(text: string): boolean; toString(): string } {
  const compiled = compilePattern(pattern);
  if (compiled === null) throw new Error(`the pattern ${quoted(pattern)} is too large or not valid in RE2`);
  // ajv tells patterns apart by their text.
  return { test: (text) => compiled.matcher(text).find(), toString: () => `/${pattern}/` };
}

const options: Options = {
  strict: false,
  logger: false,
  meta: false,
  validateSchema: false,
  validateFormats: false,
  ownProperties: true,
  inlineRefs: false,
  multipleOfPrecision: 6,
  code: { regExp: Object.assign(linearPattern, { code: "linearPattern" }) },
};

/** Rejects with ConfigError if ajv is not installed. */
export function loadAjv(): Promise<Validation> {
  return Promise.all([import("ajv"), import("ajv/dist/2019.js"), import("ajv/dist/2020.js")]).then(
    ([{ Ajv }, { Ajv2019 }, { Ajv2020 }]) => validationWith({ 7: Ajv, 2019: Ajv2019, 2020: Ajv2020 }),
    (error: { code?: unknown }) => {
      if (error.code !== "ERR_MODULE_NOT_FOUND") throw error;
      const option = "json.fail.invalid.schema";
      throw new ConfigError(`${option} needs the package ajv; install it with: npm install ajv`, option);
    },
  );
}

function validationWith(classes: Record<Draft, new (options: Options) => Ajv>): Validation {
  const compile = ({ text, imports }: Parameters<Validation>[0]) => {
    const ajv = new classes[draftOf(parseJson(text), 7)](options);
    // Tracking evaluated properties makes ajv throw a TypeError for some valid records, so it is avoided.
    if (![{ text }, ...imports].some((one) => one.text.includes("unevaluated"))) ajv.opts.unevaluated = false;
    try {
      for (const imported of imports) ajv.addSchema(JSON.parse(imported.text), imported.name);
      const validate = ajv.compile(JSON.parse(text) as object);
      if ("$async" in validate) throw new Error("it uses $async");
      return validate;
    } catch (error) {
      const message = `json.fail.invalid.schema cannot use this schema: ${(error as Error).message}`;
      throw new DataError(message, { cause: error });
    }
  };
  return (schema) => {
    const validate = compile(schema);
    return (json) => {
      if (validate(JSON.parse(json))) return;
      const { instancePath, message } = validate.errors![0]!;
      const place = instancePath === "" ? "the value" : quoted(instancePath);
      throw new DataError(`the record does not fit its JSON Schema: ${place} ${message}`);
    };
  };
}
