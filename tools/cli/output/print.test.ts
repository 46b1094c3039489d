// test: report files are checked before a measurement, and one that fails does not prevent the others.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { temporaryFolder } from "../../../test/support/folders.ts";
import { UsageError } from "../usage-error.ts";
import { checkFiles, writeFiles } from "./print.ts";

let folder = "";

beforeEach(() => {
  folder = temporaryFolder();
  mkdirSync(join(folder, "taken"));
});

describe("the files of a report", () => {
  it("are refused before anything is measured where they cannot be written", () => {
    const pathOf = (name: string): string => join(folder, name);
    expect(() => checkFiles({ html: pathOf("taken") })).toThrow(UsageError);
    expect(() => checkFiles({ save: pathOf("none/run.json") })).toThrow(`--save ${pathOf("none/run.json")}`);
    writeFileSync(pathOf("old.html"), "old");
    checkFiles({ html: pathOf("old.html"), save: pathOf("new.json"), report: undefined });
    expect(readFileSync(pathOf("old.html"), "utf8")).toBe("old");
    expect(existsSync(pathOf("new.json"))).toBe(false);
  });

  it("are written whatever becomes of one of them", () => {
    const files = { html: join(folder, "taken"), save: join(folder, "run.json"), report: undefined };
    const texts = { html: () => "page", report: () => "table", save: () => "{}" };
    expect(() => writeFiles(files, texts)).toThrow("--html");
    expect(readFileSync(files.save, "utf8")).toBe("{}");
  });
});
