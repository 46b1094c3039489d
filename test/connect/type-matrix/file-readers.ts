// test: reads the files of the sinks without losing digits.
import { parquetMetadata, parquetReadObjects, type SchemaElement } from "hyparquet";
import { Digits, Micros, readJson, twosComplement } from "./meaning.ts";
import type { Found } from "./sample-tables.ts";

export function readJsonLines(bytes: Buffer): Found[] {
  return bytes
    .toString()
    .trimEnd()
    .split("\n")
    .map((line) => readJson(line) as Found);
}

/** An empty cell without quotes is null. The apostrophe that keeps text from being a formula is removed. */
export function readCsv(bytes: Buffer): Found[] {
  const rows: (string | null)[][] = [[]];
  for (const [, inQuotes, plain, end] of bytes
    .toString()
    .matchAll(/(?:"([^"]*(?:""[^"]*)*)"|([^",\r]*))(,|\r\n)/gy)) {
    rows.at(-1)!.push(inQuotes?.replaceAll('""', '"').replace(/^'(?='*\s*[=+\-@])/, "") ?? (plain || null));
    if (end !== ",") rows.push([]);
  }
  const [names, ...lines] = rows.slice(0, -1);
  return lines.map((cells) => Object.fromEntries(names!.map((name, at) => [name, cells[at]])));
}

const microsPer: Readonly<Record<string, bigint>> = { DATE: 86_400_000_000n, MILLIS: 1_000n, MICROS: 1n };

function parquetValue(value: unknown, element: SchemaElement): unknown {
  if (value === null || value === undefined) return null;
  if (Array.isArray(value)) return value.map((item) => parquetValue(item, element));
  const { logical_type: logical } = element;
  if (logical?.type === "DECIMAL") return new Digits(twosComplement(value as Uint8Array, logical.scale));
  const unit = logical !== undefined && "unit" in logical ? logical.unit : logical?.type;
  if (unit !== undefined && unit in microsPer) return new Micros(BigInt(value as number) * microsPer[unit]!);
  return typeof value === "number" || typeof value === "bigint" ? new Digits(String(value)) : value;
}

/** The library would turn decimals into doubles and timestamps into Dates, so it is not told about them. */
export async function readParquet(bytes: Buffer): Promise<Found[]> {
  const file = new Uint8Array(bytes).buffer;
  const metadata = parquetMetadata(file);
  const { schema } = metadata;
  const plainSchema = schema.map((element) => {
    const { logical_type: logical, converted_type: _, ...plain } = element;
    return /DECIMAL|DATE|TIME/.test(logical?.type ?? "") ? plain : element;
  });
  const rows = await parquetReadObjects({
    file,
    metadata: { ...metadata, schema: plainSchema },
    utf8: false,
  });
  const leafOf = (name: string): SchemaElement =>
    schema
      .slice(schema.findIndex((element) => element.name === name))
      .find(({ type }) => type !== undefined)!;
  const leaves = Object.keys(rows[0] ?? {}).map((name) => [name, leafOf(name)] as const);
  return rows.map((row) =>
    Object.fromEntries(leaves.map(([name, leaf]) => [name, parquetValue(row[name], leaf)])),
  );
}
