// test: compares the properties parser with java.util.Properties on generated files.
import { execFileSync, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import fc from "fast-check";
import { expect, test } from "vitest";
import { skipWhen } from "../../test/parts/missing.ts";
import { temporaryFolder } from "../../test/support/folders.ts";
import { configFileText, parseProperties } from "./properties.ts";

const missing =
  spawnSync("javac", ["-version"]).status === 0 ? null : "a JDK (apt install default-jdk-headless)";

/** Reads one file in base64 per line, and prints its keys and values in base64. */
const program = `
import java.io.*;
import java.util.*;
class Load {
  static String encoded(Object text) throws Exception {
    return Base64.getEncoder().encodeToString(text.toString().getBytes("UTF-16LE"));
  }
  public static void main(String[] arguments) throws Exception {
    for (var lines = new Scanner(System.in); lines.hasNextLine(); System.out.println()) {
      var properties = new Properties();
      try {
        properties.load(new ByteArrayInputStream(Base64.getDecoder().decode(lines.nextLine())));
        for (var entry : properties.entrySet())
          System.out.print(encoded(entry.getKey()) + ":" + encoded(entry.getValue()) + " ");
      } catch (IllegalArgumentException error) {
        System.out.print("refused");
      }
    }
  }
}`;

type Entries = readonly (readonly string[])[];

/** Kafka trims values after Java has read them. Java makes up an empty key for a last lone backslash. */
const comparable = (entries: Entries): Record<string, string> =>
  Object.fromEntries(
    entries.filter(([key]) => key !== "").map(([key, value = ""]) => [key, value.replace(/[ \t\f]+$/, "")]),
  );

function ours(file: Buffer): unknown {
  try {
    return comparable(Object.entries(parseProperties(configFileText(file))));
  } catch {
    return "refused";
  }
}

function theirs(line: string): unknown {
  if (line === "refused") return line;
  const decoded = (text: string): string => Buffer.from(text, "base64").toString("utf16le");
  return comparable(line.split(" ").map((entry) => entry.split(":").map(decoded)));
}

test("properties are read as Java reads them", { ...skipWhen(missing), timeout: 60_000 }, () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, "Load.java"), program);
  const pieces = [..."abtnu=:#! \t\f\v\\\\\n\n\rü\xa0\x85", "\r\n", "\\\n", "\\u00e9", "\\u005c"];
  const texts = fc.sample(fc.string({ unit: fc.constantFrom(...pieces), maxLength: 30, size: "max" }), 5_000);
  const files = texts.map((text) => Buffer.from(text, "latin1"));
  const input = files.map((file) => `${file.toString("base64")}\n`).join("");
  const lines = execFileSync("java", [join(folder, "Load.java")], { input, encoding: "utf8" }).split("\n");
  for (const [index, file] of files.entries())
    expect(ours(file), JSON.stringify(texts[index])).toEqual(theirs(lines[index]!));
});
