// The CSV format of the file sinks: RFC 4180 with a header. Text is always quoted and numbers never
// are, so a reader can tell "7" from 7, and the empty string from null.
import { csvRowsOf } from "../../base/formats/csv.ts";
import { jsonForm } from "../data/json-form.ts";
import { isRawJSON, jsonText } from "../data/json-text.ts";
import { type Data, isObject } from "../data/schema.ts";
import { DataError, orElse } from "../errors.ts";
import { list, type OptionsOf, oneOf } from "../options.ts";

const separators = { comma: ",", semicolon: ";", tab: "\t", pipe: "|" } as const;

export const csvOptions = {
  "csv.columns": list("The CSV columns, in order. By default, the fields of the first records.", []),
  "csv.separator": oneOf("The CSV column separator.", ["comma", "semicolon", "tab", "pipe"], "comma"),
  "csv.escape": oneOf(
    "Which strings get a leading apostrophe for spreadsheets: formulas, all (also numbers, dates " +
      "and booleans) or none.",
    ["formulas", "all", "none"],
    "formulas",
  ),
};

export type CsvOptions = OptionsOf<typeof csvOptions>;

/** The fields of a record in their JSON form, with dates and times as ISO text. */
export type CsvRow = ReadonlyMap<string, unknown>;

/** Text that already starts with apostrophes gets one more, so that a reader can undo the escaping. */
const formula = /^'*(?:[\t\r\n]|\s*[=+\-@＝＋－＠])/;
const negativeNumber = /^-\d+(?:[.,]\d+)?$/;
const convertible = /^'*\s*(?:[\d.($€£]|(?:true|false)\s*$|\p{L}{3,9}[ /-]?\d{1,4}\s*$)/iu;

/** A value without fields becomes the column `value`. A tombstone becomes a row of empty cells. */
export function csvRow({ schema, value }: Data): CsvRow {
  if (value === null || value === undefined) return new Map();
  const form = jsonForm(value, schema, "text");
  // The form of a decimal is a raw JSON object.
  const hasFields = isObject(form) && !isRawJSON(form);
  return new Map(hasFields ? Object.entries(form) : [["value", form]]);
}

/** `csv.columns`, or else all fields of the rows in the order of their first appearance. */
export function csvColumns(rows: readonly CsvRow[], options: CsvOptions): readonly string[] {
  if (options["csv.columns"].length > 0) return options["csv.columns"];
  const names = new Set<string>();
  for (const row of rows) for (const name of row.keys()) names.add(name);
  return names.size === 0 ? ["value"] : [...names];
}

export class CsvWriter {
  readonly #columns: readonly string[];
  readonly #known: ReadonlySet<string>;
  readonly #separator: string;
  readonly #escape: CsvOptions["csv.escape"];

  constructor(columns: readonly string[], options: CsvOptions) {
    this.#columns = columns;
    this.#known = new Set(columns);
    this.#separator = separators[options["csv.separator"]];
    this.#escape = options["csv.escape"];
  }

  /** A writer for the file that starts with `text`. Null if the text has no complete header. */
  static continuing(text: string, options: CsvOptions): CsvWriter | null {
    const header = /^\uFEFF?((?:"[^"]*"|[^"\r\n])+)[\r\n]/.exec(text)?.[1];
    if (header === undefined) return null;
    const dialect = { delimiter: separators[options["csv.separator"]], skipsSpace: false };
    const escaper = new CsvWriter([], options);
    const unescaped = (name: string): string =>
      name.startsWith("'") && escaper.#needsApostrophe(name.slice(1)) ? name.slice(1) : name;
    return orElse(() => new CsvWriter(csvRowsOf(header, dialect)[0]!.cells.map(unescaped), options), null);
  }

  /** The first line, with its line end. */
  header(): string {
    return this.#joined(this.#columns.map((name) => this.#cell(name)));
  }

  /** The fields of the row that have a value but no column. */
  extraFields(row: CsvRow): string[] {
    return [...row].flatMap(([name, value]) => (value === null || this.#known.has(name) ? [] : [name]));
  }

  /** The row with its line end. Throws DataError if it has `extraFields`. */
  line(row: CsvRow): string {
    const extra = this.extraFields(row);
    if (extra.length > 0) {
      throw new DataError(
        `The CSV header has no column for ${extra.map((name) => JSON.stringify(name)).join(", ")}. ` +
          "List all fields in csv.columns, or drop some with the ReplaceField transform.",
      );
    }
    return this.#joined(this.#columns.map((name) => this.#cell(row.get(name))));
  }

  #joined(cells: readonly string[]): string {
    // Readers skip an empty line, so a single null is written as the empty string.
    return `${cells.join(this.#separator) || '""'}\r\n`;
  }

  #cell(form: unknown): string {
    if (form === null || form === undefined) return "";
    if (typeof form === "string") return csvQuoted(this.#needsApostrophe(form) ? `'${form}` : form);
    const text = jsonText(form);
    return text.startsWith("{") || text.startsWith("[") ? csvQuoted(text) : text;
  }

  #needsApostrophe(text: string): boolean {
    if (this.#escape === "all") return formula.test(text) || convertible.test(text);
    // CSV sources deliver amounts as text, and "-5" cannot run anything.
    return this.#escape === "formulas" && formula.test(text) && !negativeNumber.test(text);
  }
}

function csvQuoted(text: string): string {
  return `"${text.replaceAll('"', '""')}"`;
}

/** A whole file. Throws DataError only if `csv.columns` is set and a row has a field outside it. */
export function csvFile(rows: readonly CsvRow[], options: CsvOptions): string {
  const writer = new CsvWriter(csvColumns(rows, options), options);
  return writer.header() + rows.map((row) => writer.line(row)).join("");
}
