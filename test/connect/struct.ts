// test: a short way to write the schema of a Connect struct.
import type { Schema } from "../../connect/data/schema.ts";

export const struct = (fields: Record<string, Schema>, name?: string): Schema => ({
  type: "struct",
  ...(name && { name }),
  fields: Object.entries(fields).map(([field, schema]) => ({ field, schema })),
});

export const optionalStruct = (name: string, fields: Record<string, Schema>): Schema => ({
  ...struct(fields, name),
  optional: true,
});
