// test: recognizes scripts that wait for the command. The command has to end when such a script is killed.
import { describe, expect, it } from "vitest";
import { isForeground } from "./end-signals.ts";

describe("a script", () => {
  it.each([
    "'ottla'",
    "ottla dev --brokers 1",
    "cd x && npx ottla dev 2>&1 | tee log",
    "node bin/ottla.mjs demo; echo over",
    "cross-env A=1 ottla dev >&2",
  ])("waits for the command in: %s", (script) => {
    expect(isForeground(script)).toBe(true);
  });

  it.each([
    "ottla dev &",
    "ottla dev > log 2>&1 & wait-on tcp:9092",
    "vitest run",
    "./start-ottla.sh",
    "node ottla-tool.js",
    undefined,
  ])("does not in: %s", (script) => {
    expect(isForeground(script)).toBe(false);
  });
});
