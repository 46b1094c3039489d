// test: the properties of the Protobuf format with many more generated inputs, and what a start loads.
import { execFileSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import { protobufProperties } from "./protobuf-properties.ts";

describe("Protobuf", { timeout: 120_000 }, () => {
  protobufProperties(100);

  it("does not load the library until it is used", () => {
    const files = ["index.ts", "formats/formats.ts"].map(
      (file) => new URL(`../../registry/${file}`, import.meta.url),
    );
    const script = `require("node:module").registerHooks({
      resolve(name, context, next) {
        if (name.includes("bufbuild")) console.log(name); return next(name, context); } });
      for (const file of ${JSON.stringify(files)}) import(file);`;
    expect(execFileSync(process.execPath, ["-e", script], { encoding: "utf8" })).toBe("");
  });
});
