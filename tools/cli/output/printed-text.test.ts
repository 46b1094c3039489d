// test: control characters in records and names have no effect on a terminal. Into files and pipes `ottla
// consume` writes the original bytes.
import { afterAll, beforeAll, expect, it } from "vitest";
import { type MainEnd, runMain } from "../../../test/support/commands/run-main.ts";
import { Cluster } from "../../../testing/cluster.ts";

const trick = "\u001b]0;owned\u0007\u001b[31mred\u009b1m\r";
const visible = "\\u001b]0;owned\\u0007\\u001b[31mred\\u009b1m\\r";
const binary = Buffer.from([0xff, 0x00, 0x0a, 0x80]);
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("tricks", { partitions: 1 });
  await cluster.createTopic("bytes", { partitions: 1 });
  const producer = cluster.producer();
  await producer.send({ topic: "tricks", key: trick, value: trick, headers: { h: trick } });
  await producer.send({ topic: "bytes", key: binary, value: binary, headers: { h: binary } });
  await producer.send({ topic: "bytes", key: null, value: "text" });
  await cluster.admin().alterGroupOffsets(trick, [{ topic: "tricks", partition: 0, offset: 0 }]);
});

afterAll(async () => {
  await cluster.stop();
});

function ottla(isTerminal: boolean, ...args: string[]): Promise<MainEnd> {
  return runMain([...args, "--bootstrap", cluster.bootstrap], { isTerminal });
}

const all = ["--from-beginning", "--to-end"];

it.each([
  ["consume", ["consume", "tricks", ...all]],
  ["consume --json", ["consume", "tricks", ...all, "--json"]],
  ["group list", ["group", "list"]],
  ["group describe", ["group", "describe", trick]],
  ["group lag", ["group", "lag", trick, "--json"]],
  ["an error", ["consume", trick]],
  ["a mistake at the command line", ["consume", "tricks", "--partition", trick]],
])("%s shows control characters on a terminal", async (_name, args) => {
  const { out, err } = await ottla(true, ...args);
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must not be there.
  expect(out + err).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f]/);
  expect(out + err).toContain(visible);
});

it("consume changes nothing where a program reads", async () => {
  expect((await ottla(false, "consume", "tricks", ...all)).out).toContain(`${trick}  ${trick}\n`);
  const { out } = await ottla(false, "consume", "tricks", ...all, "--json");
  expect(JSON.parse(out)).toMatchObject({ key: trick, value: trick, headers: [{ key: "h", value: trick }] });
});

it("consume --json has bytes that are no text as base64", async () => {
  const { out } = await ottla(false, "consume", "bytes", ...all, "--json");
  const [first, second] = out
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  const base64 = binary.toString("base64");
  expect(first).toMatchObject({ key: base64, keyEncoding: "base64", value: base64, valueEncoding: "base64" });
  expect(first.headers).toEqual([{ key: "h", value: base64, valueEncoding: "base64" }]);
  expect(second).toMatchObject({ key: null, value: "text", headers: [] });
  expect(second).not.toHaveProperty("valueEncoding");
});

it("consume --raw writes the bytes of the values", async () => {
  const newLine = Buffer.from("\n");
  const { raw } = await ottla(false, "consume", "bytes", ...all, "--raw");
  expect(raw).toEqual(Buffer.concat([binary, newLine, Buffer.from("text"), newLine]));
  const one = await ottla(false, "consume", "bytes", ...all, "--max", "1", "--raw", "--record-end", "");
  expect(one.raw).toEqual(binary);
  const zero = await ottla(false, "consume", "bytes", ...all, "--raw", "--record-end", "\\0");
  expect(zero.raw).toEqual(Buffer.concat([binary, Buffer.from("\0text\0")]));
});
