// `ottla schemas types`.
import { existsSync, readFileSync } from "node:fs";
import { basename, extname } from "node:path";
import type { SchemaText } from "../../../proto/schemas/types.ts";
import { avroTypeModule } from "../../../registry/formats/avro/type-module.ts";
import { SchemaError } from "../../../registry/formats/schema-error.ts";
import type { ConnectionFlags } from "../options/options.ts";
import { print, progress, writeFiles } from "../output/print.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { linkFiles } from "./linked-files.ts";
import { usingRegistry } from "./registry-access.ts";
import { readSchemaFile } from "./schema-file.ts";

interface TypesOptions extends ConnectionFlags {
  out?: string;
  check?: boolean;
  include?: string[];
  longs?: "number" | "bigint";
}

export async function writeTypes(sources: readonly string[], options: TypesOptions): Promise<void> {
  const { out, check, longs } = options;
  if (check && out === undefined) throw new UsageError("--check requires --out");
  if (options.include && !sources.some(isFile)) throw new UsageError("--include requires a file as a source");
  if (options.json) throw new UsageError("schemas types prints TypeScript, so leave out --json");
  const schemas: { name: string; schema: SchemaText; hint?: string }[] = [];
  for (const source of sources) schemas.push(await schemaOf(source, sources, options));
  const other = schemas.find(({ schema }) => schema.type !== "AVRO");
  if (other !== undefined) {
    const tools = "protobuf-es generates types for Protobuf, and jsonSchema() infers them from a validator";
    throw new UsageError(`${other.name} is a ${other.schema.type} schema, not Avro; ${tools}`);
  }
  let module: string;
  try {
    module = avroTypeModule(schemas, { longs });
  } catch (error) {
    const hint = schemas.find((each) => each.hint)?.hint ?? "";
    throw error instanceof SchemaError ? new UsageError(error.message + hint) : error;
  }
  if (out === undefined) return print(module.trimEnd());
  if (!check) return writeFiles({ out }, { out: () => module });
  // Git may have changed the line endings.
  if (!existsSync(out) || readFileSync(out, "utf8").replaceAll("\r\n", "\n") !== module)
    throw new ClusterFailure(`${out} is out of date; run this command without --check`);
  progress(`${out} is up to date`);
}

const isFile = (source: string): boolean => /\.(avsc|json)$/i.test(source);

async function schemaOf(
  source: string,
  sources: readonly string[],
  options: TypesOptions,
): Promise<{ name: string; schema: SchemaText; hint?: string }> {
  if (isFile(source)) {
    const file = await readSchemaFile(source);
    const name = basename(source, extname(source));
    if (file.type !== "AVRO") return { name, schema: { ...file, imports: [] } };
    const include = [
      ...sources.filter((each) => isFile(each) && existsSync(each)),
      ...(options.include ?? []),
    ];
    return { name, ...(await linkFiles(source, file, { include }, false)) };
  }
  const schema = await usingRegistry(options, async ({ client }) =>
    client.withImports(await client.version(source)),
  );
  return { name: source, schema };
}
