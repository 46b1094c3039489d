// test: generates inputs for transforms, converters and patterns, to put to Kafka's classes and to ours.
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";

export interface Question {
  /** A transform's class, or JsonConverter, SimpleHeaderConverter or Pattern. */
  readonly type: string;
  readonly config: Readonly<Record<string, string>>;
  /** An envelope, the text of a header, or the text to match. */
  readonly input: string;
}

const logical = (type: string, name: string): string =>
  `"type":"${type}","name":"org.apache.kafka.connect.data.${name}","version":1`;
const words = (text: string): string[] => text.split(" ");
const strings = (text: string): string[] => text.split("|").map((item) => JSON.stringify(item));

/** The properties of a schema, and payloads for it, as JSON text. */
const columns: readonly (readonly [string, readonly string[]])[] = [
  ['"type":"int8"', words("0 -128 127")],
  ['"type":"int32"', words("1 300 -2147483648")],
  ['"type":"int64"', words("0 -1 1700000000123 9223372036854775807 -9007199254740993")],
  ['"type":"float"', words("0.1 -2.5 16777216.0 3.0E10")],
  ['"type":"double"', words("0.5 -1.9 100.0 1.0E-5 1.5E10 1.0E300")],
  ['"type":"boolean"', words("true false")],
  ['"type":"string"', strings('|12|-300|1.5|TRUE|1e3|0x10|2f|NaN|a "b" \\ é')],
  ['"type":"bytes"', strings("|AAH/")],
  [
    `${logical("bytes", "Decimal")},"parameters":{"scale":"2"}`,
    strings("AA==|BNI=|+y4=|AY7pD/bDc+DuTj8K0g=="),
  ],
  [`${logical("bytes", "Decimal")},"parameters":{"scale":"9"}`, strings("AQ==")],
  [`${logical("bytes", "Decimal")},"parameters":{"scale":"-2"}`, strings("DA==")],
  [logical("int32", "Date"), words("1 19000")],
  [logical("int32", "Time"), words("0 45296789")],
  [logical("int64", "Timestamp"), words("1700000000123 1704067200000")],
  ['"type":"array","items":{"type":"string"}', words('[] ["a","b\\""]')],
  ['"type":"array","items":{"type":"bytes"}', words('["AAH/"]')],
  ['"type":"array","items":{"type":"double"}', words("[1.0,2.5E10]")],
  ['"type":"map","keys":{"type":"int32"},"values":{"type":"string"}', words('[[1,"x"]]')],
  [
    '"type":"struct","fields":[{"field":"x","type":"double","optional":true,"default":2.0}]',
    words('{"x":1.0} {"x":null}'),
  ],
];

const plainValues = words('null 0 300 -1.5 1700000000123 true "12" "x" [1,"a"] {"x":1} {"x":{"y":null}} {}');
const castTypes = words("int8 int16 int32 int64 float32 float64 boolean string");
const datePatterns = [
  ...words("yyyy-MM-dd yyyyMMddHHmmss yy/M/d yyyy-DDD YYYY-ww-u yyyy-MM-W-E yyyy-MM-F-EEEE HH:mm:ss.SSSSSS"),
  ...words("yyyy-MM-dd'T'HH:mm:ss.SSSXXX yyyy-MM-dd'T'kk:mmZ ddMMMyyyyG K:mma"),
  "EEE, d MMMM yyyy h 'o''clock' a z",
];
const dateTexts = [
  ...words("2024-02-30 0000-00-00x 20241231235960 24/1/2 2024-366 2025-01-1 2024-03-2-Tue 2024-03-2-friday"),
  ...words("12:30:00.123456 2024-01-31T01:02:03.004+05:30 2024-01-31T01:02:03.4Z 2024-01-31T24:00-0800"),
  ...words("01Jan2024AD 0:30pm 2024-1-2junk"),
  "Wed, 31 January 2024 12 o'clock AM PST",
];
const headerTexts = [
  ...words(
    '1 -129 007 +5 1.0 1.10 1e3 .5 -.5 0.00001 40000 3000000000 12345678901234567890 true TRUE null "a"',
  ),
  ...words(
    'abc 2024-01-31 12:30:00.000Z 2024-01-31T12:30:00.123Z [] {} [1,300] [1,2.5] [1,] [,] ["a","b"] [a]',
  ),
  ...words('[1,"a"] [[1],[2]] ["2024-01-31"] [true,false] {"a":1,"b":300} {1:"a"}'),
  ...words('{"a":[1]} {"a":1,} {"a"} ["a",null]'),
  ...["", " ", " 1 ", "[ 1 , 2 ]", "[1 2]", "a, b"],
];
const patternAtoms = [
  ...words(String.raw`a a b b . . - A é \. \w \W \d \s \h \R \Qa.\E \x61 \u0062 \0141`),
  ...words(String.raw`\p{Alpha} \P{Lower} \pL \p{Punct}`),
  ...words(String.raw`[ab] [^a] [a-c&&[^b]] [^a[b]] []a] [\w-] [A-Z] \p{IsLatin} \p{Lu}`),
  ...words(String.raw`^ $ \z \Z \A \1 (?i) (?s) (?m) (?U)`),
];

export class Questions {
  readonly #random: SeededRandom;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  #pick<T>(items: readonly T[]): T {
    return this.#random.pick(items);
  }

  /** A schema without its braces, and a payload. */
  #column(): [string, string] {
    const [schema, payloads] = this.#pick(columns);
    const fallback = schema.includes("struct") ? "" : this.#pick(["", `,"default":${this.#pick(payloads)}`]);
    if (this.#pick([true, false])) return [schema, this.#pick(payloads)];
    return [`${schema},"optional":true${fallback}`, this.#pick([...payloads, "null"])];
  }

  /** A record with the fields a and b, or a tombstone. */
  #record(): string {
    if (this.#random.chance(0.3)) {
      const fields = `{"a":${this.#pick(plainValues)},"b":"b"}`;
      return `{"schema":null,"payload":${this.#pick([fields, fields, fields, '{"b":1}', "null"])}}`;
    }
    const [schema, payload] = this.#column();
    const fields = `[{"field":"a",${schema}},{"field":"b","type":"string"}]`;
    return `{"schema":{"type":"struct","name":"n","fields":${fields}},"payload":{"a":${payload},"b":"b"}}`;
  }

  transform(): Question {
    const [type, config] = this.#pick<[string, Record<string, string>]>([
      ["Cast$Value", { spec: `a:${this.#pick(castTypes)}` }],
      ["Cast$Value", { spec: `a : ${this.#pick(castTypes).toUpperCase()}, b:string` }],
      [
        "ExtractField$Value",
        {
          field: this.#pick(words("a a.x `a`.x a.x.y `a c")),
          "field.syntax.version": this.#pick(["V1", "V2"]),
        },
      ],
      ["Flatten$Value", { delimiter: "_" }],
      ["HeaderFrom$Value", { fields: "a", headers: "h", operation: this.#pick(["move", "copy"]) }],
      ["HoistField$Value", { field: "f" }],
      [
        "InsertField$Value",
        { "topic.field": "t!", "partition.field": "p?", "offset.field": "o", "timestamp.field": "s" },
      ],
      [
        "MaskField$Value",
        this.#pick([{ fields: "a" }, { fields: "a", replacement: this.#pick(["7", "x"]) }]),
      ],
      [
        "ReplaceField$Value",
        this.#pick([
          { exclude: "b", renames: "a:c" },
          { include: "a,b", exclude: "a" },
        ]),
      ],
      ["SetSchemaMetadata$Value", { "schema.name": "m", "schema.version": "2" }],
      ["ValueToKey", { fields: this.#pick(["a", "b,a", "c"]) }],
      ["TimestampConverter$Value", { field: "b2", "target.type": "unix" }],
    ]);
    const usesDefaults = type.startsWith("Flatten") ? "true" : this.#pick(["true", "false"]);
    const more = type.startsWith("Hoist") ? {} : { "replace.null.with.default": usesDefaults };
    return { type, config: { ...config, ...more }, input: this.#record() };
  }

  time(): Question {
    const type = "TimestampConverter$Value";
    const format = this.#pick(datePatterns);
    // Within a week of a New Year, where weeks and years disagree.
    const ms = Date.UTC(1600 + this.#random.below(500), 0, -7) + this.#random.below(1.2e9);
    const number = `{"schema":null,"payload":${ms}}`;
    const target = this.#pick(words("Date Time Timestamp"));
    const precision = this.#pick(words("seconds milliseconds microseconds nanoseconds"));
    const text = `{"schema":null,"payload":"${this.#pick(dateTexts)}"}`;
    return this.#pick<Question>([
      { type, config: { "target.type": "string", format }, input: number },
      { type, config: { "target.type": "unix", format }, input: text },
      {
        type,
        config: { "target.type": target, "unix.precision": precision },
        input: `{"schema":{"type":"int64"},"payload":${ms}}`,
      },
      { type: "TimestampRouter", config: { "timestamp.format": format }, input: number },
    ]);
  }

  json(): Question {
    const [schema, payload] = this.#column();
    const flags = ["true", "false"];
    const config = {
      "schemas.enable": this.#pick(flags),
      "replace.null.with.default": this.#pick(flags),
      "decimal.format": this.#pick(["BASE64", "numeric"]),
    };
    return { type: "JsonConverter", config, input: `{"schema":{${schema}},"payload":${payload}}` };
  }

  headers(): Question[] {
    return headerTexts.map((input) => ({ type: "SimpleHeaderConverter", config: {}, input }));
  }

  #regex(depth: number): string {
    const items = Array.from({ length: this.#pick([1, 2, 2, 3]) }, () => {
      const repeat = this.#pick(["", "", "", ...words("* * + ? {2} {0,2} *? +? ?? *+ ?+")]);
      if (depth === 0 || this.#random.chance(0.6))
        return this.#pick([".", this.#pick(patternAtoms)]) + repeat;
      const open = this.#pick(words("( ( ( (?: (?i: (?> (?= (?!"));
      const group = `${open}${this.#regex(depth - 1)})${repeat}`;
      return this.#pick([group, group, group, group, "(?<=a)", "(?<!b{1,2})"]);
    });
    return items.join("") + (this.#random.chance(0.2) ? `|${this.#regex(0)}` : "");
  }

  pattern(): Question {
    const regex = `(?<n>${this.#regex(2)})${this.#pick(["", ".*", "(.*?)"])}`;
    const input = Array.from({ length: this.#pick([0, 1, 2, 3, 4]) }, () =>
      this.#pick([..."aaaabbb.-Aé1\n"]),
    ).join("");
    return {
      type: "Pattern",
      config: { regex, replacement: this.#pick(["<$1>", "$10\\$$0", "x-${n}"]) },
      input,
    };
  }
}
