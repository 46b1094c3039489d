// core: CSV files as records: a header, then rows, each a JSON object with the names of the header. Reads RFC
// 4180 and the variants that spreadsheets write. A quote inside a cell is text; a cell that starts with a
// quote ends with one. Content is never dropped: a row that does not fit the header is refused. Rows without
// content are skipped.
import { limits } from "../limits.ts";
import { utf8Text } from "./encoding.ts";
import { InputError } from "./format-error.ts";
import { excerpt, type InputParser, type InputRecord, LineSplitter, type TextLine } from "./lines.ts";

interface CsvRow {
  /** First line of the row, from 1. */
  readonly line: number;
  readonly cells: readonly string[];
  /** Indexes of the cells that are a pair of quotes with nothing between them. */
  readonly emptyQuotes: readonly number[];
}

interface Dialect {
  /** One character. */
  readonly delimiter: string;
  /** Spaces after a delimiter do not belong to the cell. */
  readonly skipsSpace: boolean;
  /** One character. The default is the double quote; null means that no cell is quoted. */
  readonly quote?: string | null;
}

class CsvRows {
  readonly #dialect: Dialect;
  readonly #quote: string | null;
  #cells: string[] = [];
  #emptyQuotes: number[] = [];
  #cell = "";
  /** The line where the row starts, and the line of its unclosed quote, if any. */
  #line = 0;
  #openedIn: number | null = null;

  constructor(dialect: Dialect) {
    this.#dialect = dialect;
    this.#quote = dialect.quote === undefined ? '"' : dialect.quote;
  }

  /** True while a quoted cell continues on the next line. */
  get isWithinRow(): boolean {
    return this.#openedIn !== null;
  }

  /**
   * Returns null if the row continues on the next line. `end` is the line end after `text`. Throws
   * InputError.
   */
  push(text: string, end: string, number: number): CsvRow | null {
    const { delimiter, skipsSpace } = this.#dialect;
    let at = 0;
    if (this.#openedIn === null) {
      this.#cells = [];
      this.#emptyQuotes = [];
      this.#line = number;
    }
    for (;;) {
      if (this.#openedIn !== null) {
        const after = this.#quoted(text, at, end);
        if (after === null) return null;
        if (after === text.length) return this.#row();
        at = after + 1;
      }
      const begin = afterSpaces(text, at);
      if (text[begin] === this.#quote) {
        this.#openedIn = number;
        at = begin + 1;
        continue;
      }
      const stop = text.indexOf(delimiter, at);
      const last = stop < 0 ? text.length : stop;
      this.#cells.push(text.slice(skipsSpace ? Math.min(begin, last) : at, last));
      if (stop < 0) return this.#row();
      at = stop + 1;
    }
  }

  /** Throws InputError if the last row is incomplete. */
  end(): void {
    if (this.#openedIn !== null) throw new InputError(this.#openedIn, "a quoted cell is never closed");
  }

  #row(): CsvRow {
    return { line: this.#line, cells: this.#cells, emptyQuotes: this.#emptyQuotes };
  }

  /** Reads a quoted cell from `at`. Returns the index after it, or null if the quote is still open. */
  #quoted(text: string, at: number, end: string): number | null {
    const opened = this.#openedIn!;
    for (let from = at; ; ) {
      const quote = text.indexOf(this.#quote!, from);
      if (quote < 0) {
        this.#cell += text.slice(from) + end;
        if (this.#cell.length <= limits.inputRecordBytesMax) return null;
        throw new InputError(opened, "a quoted cell is not closed within 100 MiB");
      }
      this.#cell += text.slice(from, quote);
      from = quote + 1;
      if (text[from] !== this.#quote) {
        const after = afterSpaces(text, from);
        if (after < text.length && text[after] !== this.#dialect.delimiter)
          throw textAfterQuote(opened, text, after);
        if (this.#cell === "") this.#emptyQuotes.push(this.#cells.length);
        this.#cells.push(this.#cell);
        this.#cell = "";
        this.#openedIn = null;
        return after;
      }
      this.#cell += this.#quote;
      from++;
    }
  }
}

function textAfterQuote(line: number, text: string, at: number): InputError {
  const found = JSON.stringify(text.slice(at, at + 20));
  const remedy = 'inside a quoted cell, write a quote twice ("")';
  return new InputError(line, `unexpected ${found} after the closing quote; ${remedy}`);
}

function afterSpaces(text: string, from: number): number {
  let at = from;
  while (text[at] === " ") at++;
  return at;
}

/** All rows of a text. Throws InputError. */
export function csvRowsOf(text: string, dialect: Dialect): CsvRow[] {
  const rows = new CsvRows(dialect);
  const found: CsvRow[] = [];
  for (const { text: line, end, number } of textLines(text)) {
    const row = rows.push(line, end, number);
    if (row !== null) found.push(row);
  }
  rows.end();
  return found;
}

function* textLines(text: string): Generator<{ text: string; end: string; number: number }> {
  let number = 1;
  for (const [whole, line = "", end = ""] of text.matchAll(/([^\r\n]*)(\r\n?|\n|$)/g))
    if (whole !== "") yield { text: line, end, number: number++ };
}

/** Some spreadsheets name the delimiter in the first line. */
export const separatorLine = /^"?sep=(.)"?$/i;

export const delimiters = [",", ";", "\t", "|"] as const;

/**
 * Finds the delimiter of a table that starts with `text`; the last row can be incomplete. It prefers rows of
 * equal length, then the most columns. Null if two delimiters fit equally well.
 */
export function delimiterOf(text: string): string | null {
  const found = delimiters.map((delimiter) => ({ delimiter, ...shapeOf(text, delimiter) }));
  const [comma, semicolon, tab, bar] = found as [Shape, Shape, Shape, Shape];
  const usual = [comma, semicolon, tab].filter(({ columns }) => columns > 1);
  if (usual.length === 0) return bar.columns > 1 ? "|" : ",";
  const even = usual.filter(({ isEven }) => isEven);
  const candidates = even.length > 0 ? even : usual;
  const most = Math.max(...candidates.map(({ columns }) => columns));
  const best = candidates.filter(({ columns }) => columns === most);
  return best.length === 1 ? best[0]!.delimiter : null;
}

interface Shape {
  readonly delimiter: string;
  /** Cells of the first row. */
  readonly columns: number;
  /** All checked rows have the same number of cells. */
  readonly isEven: boolean;
}

const rowsSampled = 50;

function shapeOf(text: string, delimiter: string): Pick<Shape, "columns" | "isEven"> {
  const rows = new CsvRows({ delimiter, skipsSpace: false });
  let columns = 0;
  let seen = 0;
  for (const { text: line, end, number } of textLines(text)) {
    if (line.trim() === "" && !rows.isWithinRow) continue;
    try {
      const row = rows.push(line, end, number);
      if (row === null) continue;
      if (columns === 0) columns = row.cells.length;
      else if (row.cells.length !== columns) return { columns, isEven: false };
    } catch {
      return { columns, isEven: false };
    }
    if (++seen === rowsSampled) break;
  }
  return { columns, isEven: true };
}

/** For tables that deviate from the usual spreadsheet layout. */
export interface TableLayout extends Pick<Dialect, "quote"> {
  /** For a table without a header: the names of its columns, given the number of cells in the first row. */
  readonly namesOf?: (cells: number) => readonly string[];
  /** Whether an empty cell is null instead of the empty string. */
  readonly isNull?: (isQuoted: boolean) => boolean;
  /** If true, a line with the wrong number of cells is a record with a `problem`, and reading continues. */
  readonly keepsRaggedRows?: boolean;
}

interface TableOptions extends TableLayout {
  readonly delimiter: string;
  /** If true, a row can have fewer cells than the header. Its record lacks the last fields. */
  readonly allowsShortRows: boolean;
}

export class CsvTable implements InputParser {
  readonly #options: TableOptions;
  readonly #lines = new LineSplitter();
  #rows: CsvRows | null = null;
  #header: Header | null = null;
  /** How many empty trailing cells each row has beyond the header; null before the first row. */
  #spare: number | null = null;

  constructor(options: TableOptions) {
    this.#options = options;
  }

  push(chunk: Uint8Array, take: (record: InputRecord) => void): void {
    this.#lines.push(chunk, (line) => this.#line(line, take));
  }

  end(take: (record: InputRecord) => void): void {
    this.#lines.end((line) => this.#line(line, take));
    this.#rows?.end();
  }

  #line({ bytes, end, number }: TextLine, take: (record: InputRecord) => void): void {
    const text = utf8Text(bytes, number);
    if (this.#rows === null) {
      // The line that names the delimiter is not the header.
      if (text === "" || (number === 1 && separatorLine.test(text))) return;
      this.#rows = new CsvRows({ ...this.#options, ...dialectOf(text, this.#options.delimiter) });
    }
    if (text === "" && !this.#rows.isWithinRow) return;
    const row = this.#rows.push(text, end, number);
    if (row === null || row.cells.every((cell) => cell.trim() === "")) return;
    if (this.#header === null) {
      const names = this.#options.namesOf?.(row.cells.length);
      this.#header = headerOf(names === undefined ? row : { ...row, cells: names });
      if (names === undefined) return;
    }
    take(this.#checkedRecord(row, this.#header, number));
  }

  #checkedRecord(row: CsvRow, header: Header, lastLine: number): InputRecord {
    const spare = this.#spare;
    try {
      return this.#record(row, header);
    } catch (problem) {
      // In a row of several lines, a stray quote may have swallowed good rows.
      if (!this.#options.keepsRaggedRows || row.line < lastLine) throw problem;
      this.#spare = spare;
      const value = JSON.stringify(row.cells);
      return {
        line: row.line,
        value,
        problem: problem as InputError,
        names: () => [],
        field: () => undefined,
      };
    }
  }

  #record({ line, cells, emptyQuotes }: CsvRow, header: Header): InputRecord {
    const { names, width } = header;
    const { namesOf, isNull } = this.#options;
    const sizes = `it has ${cells.length} cells, but the ${namesOf ? "table" : "header"} has ${names.length}`;
    let last = cells.length;
    while (last > names.length && cells[last - 1]!.trim() === "") last--;
    this.#spare ??= Math.max(0, cells.length - width);
    if (last > names.length || cells.length > width + this.#spare) {
      const title = `line ${header.line} should name all columns; remove any title above the header`;
      const text = `a cell that contains ${JSON.stringify(this.#options.delimiter)} must be quoted`;
      const remedy = names.length === 1 && namesOf === undefined ? title : text;
      throw new InputError(line, `${sizes}; ${remedy}`);
    }
    if (cells.length < names.length && !this.#options.allowsShortRows)
      throw new InputError(line, sizes, {
        purpose: "to accept short rows",
        option: "short-rows",
        value: null,
      });
    if (isNull === undefined) return new RowRecord(line, header, cells);
    const values = cells.map((cell, at) => (cell === "" && isNull(emptyQuotes.includes(at)) ? null : cell));
    return new RowRecord(line, header, values);
  }
}

interface Header {
  readonly line: number;
  readonly names: readonly string[];
  /** The names as JSON, each with a colon. */
  readonly labels: readonly string[];
  /** Number of columns, including unnamed empty ones at the end. */
  readonly width: number;
}

function headerOf({ line, cells }: CsvRow): Header {
  const names = cells.map((cell) => cell.trim());
  while (names.at(-1) === "") names.pop();
  const seen = new Map<string, number>();
  for (const [at, name] of names.entries()) {
    const before = seen.get(name);
    if (before !== undefined) {
      const what = name === "" ? "have no name" : `are both named ${excerpt(name)}`;
      throw new InputError(line, `columns ${before + 1} and ${at + 1} ${what}; give each a unique name`);
    }
    seen.set(name, at);
  }
  return { line, names, labels: names.map((name) => `${JSON.stringify(name)}:`), width: cells.length };
}

/** If every delimiter in the header is followed by a space, the spaces do not belong to the cells. */
function dialectOf(header: string, delimiter: string): Dialect {
  const after = header.split(delimiter).slice(1);
  return { delimiter, skipsSpace: after.length > 0 && after.every((cell) => cell.startsWith(" ")) };
}

class RowRecord implements InputRecord {
  readonly line: number;
  readonly #header: Header;
  readonly #cells: readonly (string | null)[];

  constructor(line: number, header: Header, cells: readonly (string | null)[]) {
    this.line = line;
    this.#header = header;
    this.#cells = cells;
  }

  get value(): string {
    const { labels } = this.#header;
    const fields = labels
      .slice(0, this.#cells.length)
      .map((label, at) => label + JSON.stringify(this.#cells[at]));
    return `{${fields.join(",")}}`;
  }

  names(): readonly string[] {
    return this.#header.names;
  }

  field(name: string): string | undefined {
    const at = this.#header.names.indexOf(name);
    return at < 0 ? undefined : (this.#cells[at] ?? "");
  }
}
