// Writes the declaration files that a package's entry points reach.
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { root } from "./bundle.ts";

const client = "client/index.ts";
const relativeImport = /((?:from |import[ (])"\.\.?\/[^"]+)\.ts"/g;
const privateMember = /^ +(#private|private (?!constructor).*|protected .*);\n/gm;

/** `entries` are source files. Their declarations have the same paths below `to`. */
export async function writeDeclarations(entries: readonly string[], to: string): Promise<void> {
  const emitted = mkdtempSync(join(tmpdir(), "ottla-types-"));
  try {
    const config = {
      extends: join(root, "tsconfig.build.json"),
      files: entries.map((file) => join(root, file)),
    };
    writeFileSync(join(emitted, "tsconfig.json"), JSON.stringify(config));
    const tsc = join(root, "node_modules/typescript/bin/tsc");
    const types = ["--typeRoots", join(root, "node_modules/@types")];
    await promisify(execFile)(process.execPath, [tsc, "-p", emitted, "--outDir", emitted, ...types]);
    const ofClient = reachedFrom([client], emitted);
    for (const [file, text] of reachedFrom(entries, emitted)) {
      const target = join(to, declarationOf(file));
      // Private members would make a class of `ottla` differ from the same class of `ottla-client`.
      const structural = ofClient.has(file) ? text.replace(privateMember, "") : text;
      mkdirSync(dirname(target), { recursive: true });
      writeFileSync(target, structural.replace(relativeImport, '$1.js"'));
    }
  } finally {
    rmSync(emitted, { recursive: true, force: true });
  }
}

function declarationOf(file: string): string {
  return file.replace(/\.ts$/, ".d.ts");
}

/** The texts of the declarations in `folder` that those of `entries` import, by source file. */
function reachedFrom(entries: readonly string[], folder: string): Map<string, string> {
  const texts = new Map<string, string>();
  const files = new Set(entries.map((file) => join(file)));
  for (const file of files) {
    const text = readFileSync(join(folder, declarationOf(file)), "utf8");
    texts.set(file, text);
    for (const [, found] of text.replace(/^\s*\/?\*.*$/gm, "").matchAll(relativeImport))
      files.add(join(dirname(file), `${found!.split('"')[1]}.ts`));
  }
  return texts;
}
