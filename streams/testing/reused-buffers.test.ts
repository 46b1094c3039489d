// test: results and stores keep the bytes that a buffer held when a function returned it.
import { expect, it } from "vitest";
import { bytes, string } from "../../client/topics/codecs.ts";
import { topic } from "../../client/topics/topic.ts";
import { StreamsDefinition } from "../dsl/definition.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { TableStore } from "../state/table-store.ts";
import { UndoLog } from "../state/undo-log.ts";
import { StreamsDriver } from "./driver.ts";

const scratch = Buffer.alloc(1);

function inScratch(text: string): Buffer {
  scratch.write(text);
  return scratch;
}

const textOf = ({ key, value }: { key: Uint8Array | null; value: Uint8Array | null }): string =>
  Buffer.concat([key!, value!]).toString();

it("a reused buffer does not change the results of Streams", () => {
  const input = topic("in", { key: string(), value: string() });
  const output = topic("out", { key: bytes(), value: bytes() });
  const app = new StreamsDefinition("test");
  app.stream(input).selectKey(inScratch).mapValues(inScratch).to(output);
  const driver = new StreamsDriver(app);
  for (const value of "abc") driver.pipe(input, { key: value, value });
  expect(driver.read(output).map(textOf)).toEqual(["aa", "bb", "cc"]);
});

it("a reused buffer does not change the entries of a store", () => {
  const spec = { name: "entries", kind: "table", key: bytes(), value: bytes() } as unknown as StoreSpec;
  const store = new TableStore(spec, new UndoLog(), null);
  for (const text of "abc") store.set(store.find(inScratch(text)), scratch, 0);
  expect(store.takeChanges().map(textOf)).toEqual(["aa", "bb", "cc"]);
});
