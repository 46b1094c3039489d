// test: properties and connector files.
import { expect, test } from "vitest";
import { configFileText, parseProperties, readConnectorFile } from "./properties.ts";

test("properties have Java's separators, comments, continuations and escapes", () => {
  const lines = [
    "# a \\",
    "! b",
    "a = 1",
    "b:2",
    "c 3",
    "d\\ e==4",
    "f=5,\\",
    "   #6",
    "g=\\u00fc\\t\\x",
    "h",
  ];
  expect(parseProperties(lines.join("\r\n"))).toEqual({
    a: "1",
    b: "2",
    c: "3",
    "d e": "=4",
    f: "5,#6",
    g: "ü\tx",
    h: "",
  });
});

test("spaces after a value are dropped unless they are escaped, and a no-break space is text", () => {
  expect(parseProperties("topic=orders \t\nprefix=a\\  \npath=c:\\\\ \nk\u00a0=\u00a0v")).toEqual({
    topic: "orders",
    prefix: "a ",
    path: "c:\\",
    "k\u00a0": "\u00a0v",
  });
});

test("a malformed Unicode escape is refused with its line", () => {
  expect(() => parseProperties("a=1\nfile=C:\\users\\a.txt")).toThrow("line 2: \\u must be followed");
});

test.each([
  ["UTF-8", Buffer.from("site=Zürich")],
  ["UTF-8 with a byte order mark", Buffer.from("\uFEFFsite=Zürich")],
  ["UTF-16", Buffer.from("\uFEFFsite=Zürich", "utf16le")],
  ["ISO 8859-1", Buffer.from("site=Zürich", "latin1")],
])("properties may be %s", (_name, bytes) => {
  expect(parseProperties(configFileText(bytes))).toEqual({ site: "Zürich" });
});

test("JSON that is not UTF-8 is refused", () => {
  expect(() => configFileText(Buffer.from('{\n"a":"ü"}', "latin1"))).toThrow("line 2: it is not UTF-8");
});

test.each([
  '{"name":"c","config":{"seed":1234567890123456789},"initial_state":"PAUSED"}',
  '{"name":"c","seed":1234567890123456789,"initial_state":"PAUSED"}',
  "name=c\nseed=1234567890123456789\ninitial_state=paused",
])("a connector file keeps its initial state and long numbers: %s", (text) => {
  expect(readConnectorFile(text, "c")).toEqual({
    name: "c",
    config: { name: "c", seed: "1234567890123456789" },
    initialState: "PAUSED",
  });
});

test("a setting beside config is refused, but other fields may stay", () => {
  const read = (more: object) => readConnectorFile(JSON.stringify({ name: "c", config: {}, ...more }), "c");
  expect(() => read({ transforms: "mask" })).toThrow('move it into "config"');
  expect(() => read({ "column.exclude.list": "card" })).toThrow('move it into "config"');
  expect(read({ tasks: [], type: "sink", comment: "See the wiki." }).config).toEqual({ name: "c" });
});

test.each([
  '// Orders\n{"name":"c","url":"http://a/*b*/#c,}"}',
  '\uFEFF/* The "orders"\r\n// */\r\n{"name":"c", // "name":"d",\r\n"url":"http://a/*b*/#c,}"}',
  '# It\'s "new\r{"name":"c","config":{"url":"http://a/*b*/#c,}",\r// "topic":"t"\r},} // End',
  "# {\nname=c\nurl=http://a/*b*/#c,}",
])("a connector file may have comments: %j", (text) => {
  expect(readConnectorFile(text, "c.json").config).toEqual({ name: "c", url: "http://a/*b*/#c,}" });
});

test.each([
  ['/* a\nb */ {\n"name":"c"\n"password":"secret"}', "line 4: Expected ',' or '}' after property value"],
  ['// a\n{\n"name":"c",\n"password":secret,\n"b":1}', "line 4: Unexpected token 's'"],
  ['{\n"name":"c",\n"password":\n', "line 3: Unexpected end of JSON input"],
  ['```json\n{"name":"c"}\n```', "line 1: Unexpected token '`'"],
  ['\n/* a\n{"name":"c"}', "line 2: Unexpected token '/'"],
])("broken JSON is refused with its line, and without its values: %j", (text, problem) => {
  expect(() => readConnectorFile(text, "c.json")).toThrow(
    expect.objectContaining({ message: `c.json is not valid JSON: ${problem}` }),
  );
});

test("a list of connectors is refused as such", () => {
  expect(() => readConnectorFile('[{"name":"c"}]', "c.json")).toThrow("c.json should have one JSON object");
});
