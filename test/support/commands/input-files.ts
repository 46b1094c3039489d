// test: small input files with common properties, each with the expected result. For a file with a fault,
// `says` is part of the error message, and the records before the fault are written.
import { gzipSync } from "node:zlib";

export interface InputFile {
  readonly name: string;
  readonly content: string | Uint8Array;
  /** Options of `ottla produce`. */
  readonly options?: readonly string[];
  /** Expected values of the records, in order. */
  readonly values: readonly string[];
  readonly keys?: readonly (string | null)[];
  readonly says?: readonly string[];
}

const utf16 = (text: string): Uint8Array => Buffer.from(`\ufeff${text}`, "utf16le");
const latin = (text: string): Uint8Array => Buffer.from(text, "latin1");

const annAndBob = ['{"id":"1","name":"Ann"}', '{"id":"2","name":"Bob"}'];
const annBobCem = [...annAndBob, '{"id":"3","name":"Cem"}'];
const longIds = ['{"id":1234567890123456789,"n":1}', '{"id":1234567890123456790,"n":2}'];
const manyRows = Array.from(
  { length: 9_000 },
  (_, at) => `${at + 1},${at === 7_999 ? '"Ann "Weaver""' : "Ann"}`,
);
const byId = ["--key", "id"];

export const csvFiles: readonly InputFile[] = [
  { name: "header-crlf-rows-lf.csv", content: "id,name\r\n1,Ann\n2,Bob\n3,Cem\n", values: annBobCem },
  { name: "header-lf-rows-crlf.csv", content: "id,name\n1,Ann\r\n2,Bob\r\n3,Cem\r\n", values: annBobCem },
  { name: "rows-end-with-cr.csv", content: "id,name\r1,Ann\r2,Bob\r3,Cem", values: annBobCem },
  {
    name: "row-too-long.csv",
    content: "id,name,city\n1,Ann Weaver,Leeds\n2,Weaver, Bob,York\n3,Cem,Bath\n",
    values: ['{"id":"1","name":"Ann Weaver","city":"Leeds"}'],
    says: ["line 3: it has 4 cells, but the header has 3", "1 record before it was written", "--skip 1"],
  },
  {
    name: "title-above-the-header.csv",
    content: "Orders of May\n\nid,name\n1,Ann\n",
    values: [],
    says: [
      "line 3: it has 2 cells, but the header has 1; line 1 should name all columns",
      "Nothing was written",
    ],
  },
  {
    name: "row-too-short.csv",
    content: "id,name,city\n1,Ann,Leeds\n2,Bob\n",
    values: ['{"id":"1","name":"Ann","city":"Leeds"}'],
    says: ["line 3: it has 2 cells, but the header has 3", "--short-rows"],
  },
  {
    name: "row-too-short-but-wanted.csv",
    content: "id,name,city\n1,Ann,Leeds\n2,Bob\n",
    options: ["--short-rows"],
    values: ['{"id":"1","name":"Ann","city":"Leeds"}', '{"id":"2","name":"Bob"}'],
  },
  {
    name: "same-column-twice.csv",
    content: "id,phone,phone\n1,111,222\n2,333,444\n",
    values: [],
    says: ['line 1: columns 2 and 3 are both named "phone"', "Nothing was written"],
  },
  {
    name: "semicolons.csv",
    content: "id;name;amount\n1;Ann;12,50\n2;Bob;7,00\n",
    values: ['{"id":"1","name":"Ann","amount":"12,50"}', '{"id":"2","name":"Bob","amount":"7,00"}'],
  },
  {
    name: "tabs.tsv",
    content: "id\tname\n1\tAnn\n2\tBob\n",
    options: byId,
    values: annAndBob,
    keys: ["1", "2"],
  },
  {
    name: "bom.csv",
    content: "\ufeffid,name\n1,Ann\n2,Bob\n",
    options: byId,
    values: annAndBob,
    keys: ["1", "2"],
  },
  { name: "utf16.csv", content: utf16("id,name\n1,Ann\n2,Bob\n"), values: annAndBob },
  {
    name: "utf16-with-half-a-character.csv",
    content: Buffer.concat([utf16("id,name\n1,Ann\n2,"), Buffer.from([0x00, 0xdc, 0x0a, 0x00])]),
    values: annAndBob.slice(0, 1),
    says: ["line 3: it is not valid utf-16le", "--skip 1"],
  },
  {
    name: "excel-unicode-text.txt",
    content: utf16("id\tname\r\n1\tAnn\r\n2\tBob\r\n"),
    values: annAndBob,
  },
  {
    name: "windows-1252.csv",
    content: latin("id,name\n1,J\xf6rg\n2,Zo\xeb\n"),
    values: [],
    says: ["line 2: it is not UTF-8", "--encoding windows-1252"],
  },
  {
    name: "windows-1252-named.csv",
    content: latin("id,name\n1,J\xf6rg\n2,Zo\xeb \x80\n"),
    options: ["--encoding", "windows-1252"],
    values: ['{"id":"1","name":"Jörg"}', '{"id":"2","name":"Zoë €"}'],
  },
  { name: "empty-rows-at-the-end.csv", content: "id,name\n1,Ann\n2,Bob\n,\n,\n", values: annAndBob },
  {
    name: "quote-in-text.csv",
    content: 'id,item\n1,pipe of 5" and more\n2,tap\n',
    values: ['{"id":"1","item":"pipe of 5\\" and more"}', '{"id":"2","item":"tap"}'],
  },
  {
    name: "space-before-quote.csv",
    content: 'id, name\n1, "Weaver, Ann"\n2, Bob\n',
    values: ['{"id":"1","name":"Weaver, Ann"}', '{"id":"2","name":"Bob"}'],
  },
  {
    name: "bad-row-late.csv",
    content: `id,name\n${manyRows.join("\n")}\n`,
    values: Array.from({ length: 7_999 }, (_, at) => `{"id":"${at + 1}","name":"Ann"}`),
    says: ["line 8001: unexpected", "7999 records before it were written", "--skip 7999"],
  },
];

export const jsonFiles: readonly InputFile[] = [
  {
    name: "array.json",
    content: '[\n  {"id":1,"name":"Ann"},\n  {"id":2,"name":"Bob"}\n]\n',
    values: ['{"id":1,"name":"Ann"}', '{"id":2,"name":"Bob"}'],
  },
  {
    name: "line-separator.jsonl",
    content: '{"id":1,"note":"before\u2028after"}\n{"id":2,"note":"x"}\n',
    values: ['{"id":1,"note":"before\u2028after"}', '{"id":2,"note":"x"}'],
  },
  {
    name: "long-id.jsonl",
    content: `${longIds.join("\n")}\n`,
    options: byId,
    values: longIds,
    keys: ["1234567890123456789", "1234567890123456790"],
  },
  {
    name: "object-as-key.jsonl",
    content: '{"user":{"id":1},"n":1}\n{"user":{"id":2},"n":2}\n',
    options: ["--key", "user"],
    values: [],
    says: ['line 1: the field "user" is an object', "Nothing was written"],
  },
  { name: "bom.jsonl", content: '\ufeff{"id":1}\n{"id":2}\n', values: ['{"id":1}', '{"id":2}'] },
  {
    name: "bom-and-key.jsonl",
    content: '\ufeff{"id":1}\n{"id":2}\n',
    options: byId,
    values: ['{"id":1}', '{"id":2}'],
    keys: ["1", "2"],
  },
  { name: "compressed.jsonl.gz", content: gzipSync(`${longIds.join("\n")}\n`), values: longIds },
  {
    name: "long-line.jsonl",
    content: `{"id":1}\n{"id":2,"doc":"${"x".repeat(1_200_000)}"}\n{"id":3}\n`,
    values: ['{"id":1}'],
    says: [
      "line 2: the record has 1200017 bytes",
      "--max-record-size 2M",
      "max.message.bytes=2000000",
      "--skip 1",
    ],
  },
  {
    name: "cut.jsonl",
    content: '{"id":1}\n{"id":2,"na\n{"id":3}\n',
    values: ['{"id":1}'],
    says: ['line 2: this is not JSON: "{\\"id\\":2,\\"na"', "--skip 1"],
  },
];
