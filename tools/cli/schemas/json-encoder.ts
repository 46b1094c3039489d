// For `ottla produce --schema`: finds or registers a schema, and encodes JSON text with it.
import type { SchemaCache } from "../../../client/schemas/schema-cache.ts";
import type { WriterRequest } from "../../../client/schemas/schema-source.ts";
import { RecordEncoder } from "../../../registry/tools/record-encoder.ts";
import { UsageError } from "../usage-error.ts";
import { readSchemaFile } from "./schema-file.ts";

/** Throws an error that names the field, or a ClientError if the registry has lost the schema. */
export type JsonEncoder = (json: string) => Uint8Array;

/** `source` is "latest", an id or a file. */
export async function jsonEncoder(
  registry: SchemaCache,
  { subject, source, message }: { subject: string; source: string; message?: string | undefined },
): Promise<JsonEncoder> {
  const schema = await registry.writer(await requestOf(subject, source));
  if (message !== undefined && schema.type !== "PROTOBUF")
    throw new UsageError(`--message is for Protobuf, but schema ${schema.id} is ${schema.type}`);
  const encoder = new RecordEncoder(schema);
  return (json) => {
    const refusal = registry.refusalOf(schema);
    if (refusal !== undefined) throw refusal;
    return encoder.encode(schema.id, json, message);
  };
}

async function requestOf(subject: string, source: string): Promise<WriterRequest> {
  if (source === "latest") return { kind: "latest", subject };
  if (/^\d+$/.test(source)) return { kind: "id", subject, id: Number(source) };
  const { type, text } = await readSchemaFile(source);
  return { kind: "register", subject, schema: { type, text, imports: [] }, normalize: false };
}
