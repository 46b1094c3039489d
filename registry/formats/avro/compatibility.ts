// core: whether one Avro schema can read all that another can write, and what changes meaning if it does.
import type { ComparisonOptions, Incompatibility } from "../format.ts";
import { binaryMeaning, writtenScale } from "./logical.ts";
import { kindsMatch, matchFields, namesMatch, type Pair, visitPairs } from "./matching.ts";
import { fieldPath, listText, nameText, typeText } from "./messages.ts";
import { type AvroType, isNamed, timeOf } from "./schema.ts";

const reportedMax = 100;

type Report = (errorType: string, problem: string, remedy: string) => void;

/** Throws SchemaError if it takes too long. */
export function avroProblems(
  reader: AvroType,
  writer: AvroType,
  candidate: ComparisonOptions["candidate"],
): Incompatibility[] {
  const found: Incompatibility[] = [];
  visitPairs(reader, writer, (pair) => {
    if (found.length >= reportedMax) return;
    checkPair(pair, candidate === "reader", (errorType, problem, remedy) => {
      // Java has only this word for whatever is wrong inside a union.
      found.push({ errorType: pair.isInUnion ? "MISSING_UNION_BRANCH" : errorType, problem, remedy });
    });
  });
  return found.slice(0, reportedMax);
}

function placeOf(path: string): string {
  return path === "" ? "the schema" : path;
}

function checkPair({ reader, writer, path }: Pair, isReaderNew: boolean, report: Report): void {
  const place = placeOf(path);
  const [before, after] = isReaderNew ? [writer, reader] : [reader, writer];
  if (reader.kind === "union") {
    const branch = typeText(writer);
    if (isReaderNew) {
      report("MISSING_UNION_BRANCH", `${place} can no longer be ${branch}`, "Keep that type in the union.");
    } else report("MISSING_UNION_BRANCH", `${place} can now be ${branch}`, "Put that type in a new field.");
    return;
  }
  if (!kindsMatch(reader, writer)) {
    const problem = isReaderNew
      ? `${place} is now ${typeText(after)}, which cannot read the earlier ${typeText(before)}`
      : `${place} can now be ${typeText(after)}, which the earlier ${typeText(before)} cannot read`;
    report("TYPE_MISMATCH", problem, "Keep the type, or add a field with another name and a default.");
    return;
  }
  if (
    isNamed(before) &&
    isNamed(after) &&
    isNamed(reader) &&
    isNamed(writer) &&
    !namesMatch(reader, writer)
  ) {
    const problem = `${place} is renamed from ${nameText(before.name)} to ${nameText(after.name)}`;
    const remedy = isReaderNew
      ? `Keep the name, or add the alias ${nameText(before.name)}.`
      : "Keep the name.";
    report("NAME_MISMATCH", problem, remedy);
  }
  if (before.kind === "fixed" && after.kind === "fixed" && before.size !== after.size) {
    const problem = `${place} changes its size from ${before.size} to ${after.size} bytes`;
    report("FIXED_SIZE_MISMATCH", problem, "Keep the size.");
  } else if (reader.kind === "enum" && writer.kind === "enum" && reader.default === null) {
    const missing = writer.symbols.filter((symbol) => !reader.indexes.has(symbol));
    if (missing.length === 0) return;
    const symbols = `${missing.length === 1 ? "symbol" : "symbols"} ${listText(missing, nameText)}`;
    const [problem, remedy] = isReaderNew
      ? [`no longer has the ${symbols}`, "Keep all symbols, or give the enum a default."]
      : [`has the new ${symbols}`, "First register a version in which the enum has a default."];
    report("MISSING_ENUM_SYMBOLS", `${place} ${problem}`, remedy);
  } else if (reader.kind === "record" && writer.kind === "record") {
    matchFields(reader, writer).forEach((written, i) => {
      const field = reader.fields[i]!;
      if (written !== undefined || field.default !== undefined) return;
      const [problem, remedy] = isReaderNew
        ? ["is new and has no default", "Give it one."]
        : [
            "is removed and had no default",
            "Keep it, or first register a version in which it has a default.",
          ];
      report("READER_FIELD_MISSING_DEFAULT_VALUE", `${fieldPath(path, field.name)} ${problem}`, remedy);
    });
  }
}

/**
 * The scales, time units and meanings of bytes that differ, such as "sum changes its scale from 2 to 3". The
 * compatibility check lets them pass, but most readers then get wrong values. Throws as that check does.
 */
export function logicalChanges(before: AvroType, after: AvroType): string[] {
  const changes = new Map<string, string>();
  const compare = (path: string, old: AvroType, next: AvroType): void => {
    const change = changeOf(old, next);
    if (change === null || changes.size >= reportedMax || changes.has(path)) return;
    changes.set(path, `${placeOf(path)} changes ${change}`);
  };
  visitPairs(after, before, ({ path, reader, writer }) => compare(path, writer, reader));
  // A union's branch may match in only one direction.
  visitPairs(before, after, ({ path, reader, writer }) => compare(path, reader, writer));
  return [...changes.values()];
}

function changeOf(before: AvroType, after: AvroType): string | null {
  const meanings = [before, after].map(binaryMeaning);
  if (!meanings.includes(null) && meanings[0] !== meanings[1]) return `from ${meanings[0]} to ${meanings[1]}`;
  const scales = [before, after].map(writtenScale);
  if (!scales.includes(null) && scales[0] !== scales[1]) {
    return `its scale from ${scales[0]} to ${scales[1]}`;
  }
  const units = [before, after].map((type) => timeOf(type)?.name);
  return units.includes(undefined) || units[0] === units[1] ? null : `from ${units[0]} to ${units[1]}`;
}
