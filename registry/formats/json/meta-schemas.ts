// core: the meta-schemas, which validators have built in, so that a `$ref` may name them without a reference.

/** Those of other drafts than 7 are accepted, but not looked into. The first group is the draft. */
export const metaSchemaUri: RegExp =
  /^https?:\/\/json-schema\.org\/(draft-0\d\/|draft\/\d{4}-\d\d\/)?(schema|meta\/[\w-]+)(#|$)/;

const schema = { $ref: "#" };
const defined = (name: string): object => ({ $ref: `#/definitions/${name}` });
const mapOf = (values: object): object => ({ type: "object", additionalProperties: values });
const each = (keywords: string, rule: object | boolean): Record<string, object | boolean> =>
  Object.fromEntries(keywords.split(" ").map((keyword) => [keyword, rule]));
const listOf = (items: object | boolean): object => ({ type: "array", items, minItems: 1 });

/** Without annotations such as `format` and `default`. */
export const draft7MetaSchema = (): string =>
  JSON.stringify({
    type: ["object", "boolean"],
    definitions: {
      schemaArray: listOf(schema),
      ...each("nonNegativeInteger nonNegativeIntegerDefault0", { type: "integer", minimum: 0 }),
      simpleTypes: { enum: ["array", "boolean", "integer", "null", "number", "object", "string"] },
      stringArray: { type: "array", items: { type: "string" }, uniqueItems: true },
    },
    properties: {
      ...each("$id $schema $ref $comment title description pattern format", { type: "string" }),
      ...each("contentMediaType contentEncoding", { type: "string" }),
      ...each("default const", true),
      ...each("readOnly uniqueItems", { type: "boolean" }),
      ...each("maximum exclusiveMaximum minimum exclusiveMinimum", { type: "number" }),
      ...each(
        "maxLength minLength maxItems minItems maxProperties minProperties",
        defined("nonNegativeInteger"),
      ),
      ...each("additionalItems additionalProperties contains propertyNames if then else not", schema),
      ...each("definitions properties patternProperties", mapOf(schema)),
      ...each("allOf anyOf oneOf", defined("schemaArray")),
      examples: { type: "array" },
      multipleOf: { type: "number", exclusiveMinimum: 0 },
      items: { anyOf: [schema, defined("schemaArray")] },
      required: defined("stringArray"),
      dependencies: mapOf({ anyOf: [schema, defined("stringArray")] }),
      enum: { type: "array" },
      type: { anyOf: [defined("simpleTypes"), { ...listOf(defined("simpleTypes")), uniqueItems: true }] },
    },
  });
