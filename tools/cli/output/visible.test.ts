// test: command lines in reports can be pasted into a shell.
import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import { typedCommand } from "../../../base/shell-command.ts";

it("leaves plain words as they are, and quotes the others", () => {
  expect(typedCommand(["ottla", "bench", "run", "--against", "127.0.0.1:9092", "--html", "a/b.html"])).toBe(
    "ottla bench run --against 127.0.0.1:9092 --html a/b.html",
  );
  expect(typedCommand(["--name", "Apache Kafka 4.3.1"])).toBe("--name 'Apache Kafka 4.3.1'");
});

it("is read by a shell as what was typed", () => {
  const words = ["a b", "it's", '"', "$HOME", "", "*", "`x`", "\\", "é"];
  const read = execFileSync("sh", ["-c", `printf '%s\\n' ${typedCommand(words)}`], { encoding: "utf8" });
  expect(read.split("\n").slice(0, -1)).toEqual(words);
});
