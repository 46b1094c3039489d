// Reads a schema file together with the files that it refers to.
import { readdirSync, realpathSync, statSync } from "node:fs";
import { dirname, extname, join, relative, resolve } from "node:path";
import { readTextFile } from "../../../base/formats/read-input.ts";
import { limits } from "../../../base/limits.ts";
import { quoted } from "../../../base/quoted.ts";
import { percentDecoded } from "../../../base/text.ts";
import type { SchemaReference, SchemaText, SchemaType } from "../../../proto/schemas/types.ts";
import { schemaFormats } from "../../../registry/formats/formats.ts";
import { SchemaError } from "../../../registry/formats/schema-error.ts";
import { UsageError } from "../usage-error.ts";
import { namesOf, relativeTo } from "./schema-needs.ts";

export interface LinkedFile {
  readonly path: string;
  /** The name of references to it, which is also its subject. */
  readonly name: string;
  readonly text: string;
  /** What it refers to directly. */
  readonly uses: readonly (LinkedFile | SchemaReference)[];
}

export interface LinkedSchema {
  /** With the texts of all that it refers to. */
  readonly schema: SchemaText;
  readonly root: LinkedFile;
  /** The other files, each after those that it uses. */
  readonly files: readonly LinkedFile[];
  /** Describes what was not found, to be appended to an error. Empty if nothing is missing. */
  readonly hint: string;
}

export interface LinkOptions {
  /** Files and folders to search. */
  readonly include?: readonly string[] | undefined;
  /** What is registered already, each with its own text and those of its references. */
  readonly given?: readonly {
    readonly reference: SchemaReference;
    readonly imports: SchemaText["imports"];
  }[];
}

const kindOf = (path: string): "file" | "folder" | null => {
  try {
    return statSync(path).isDirectory() ? "folder" : "file";
  } catch {
    return null;
  }
};

/** A pipe has no real path. */
function realPathOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}

const shown = (path: string): string => (path.startsWith(process.cwd()) ? relative(".", path) : path);

/** Throws UsageError. If it finds other files, the whole is known to parse. */
export async function linkFiles(
  path: string,
  { type, text }: { readonly type: SchemaType; readonly text: string },
  { include = [], given = [] }: LinkOptions,
  isStrict = true,
): Promise<LinkedSchema> {
  const absent = include.find((each) => kindOf(each) === null);
  if (absent !== undefined) throw new UsageError(`--include ${absent} does not exist`);
  const problemOf = (imports: SchemaText["imports"]): string | null => {
    try {
      schemaFormats[type]!.parse({ type, text, imports }, { isStrict });
      return null;
    } catch (error) {
      if (error instanceof SchemaError) return error.message;
      throw error;
    }
  };
  const known = [...new Map(given.flatMap(({ imports }) => imports).map((one) => [one.name, one])).values()];
  const references = given.map(({ reference }) => reference);
  const linker = new Linker(type, path, include, given);
  // Files are searched only for a schema that is not complete without them.
  const uses = problemOf(known) === null ? [] : await linker.usesOf(path, text, [realPathOf(path)]);
  const files = [...linker.files.values()];
  const imports = [...known, ...files.map(({ name, text }) => ({ name, text }))];
  const hint = linker.hint();
  const problem = files.length === 0 ? null : problemOf(imports);
  if (problem !== null) throw new UsageError(`${path}: ${problem}${hint}`);
  const root = { path, name: path, text, uses: [...references, ...uses.filter((use) => "path" in use)] };
  return { schema: { type, text, imports }, root, files, hint };
}

class Linker {
  /** By name. */
  readonly files = new Map<string, LinkedFile>();
  readonly #type: SchemaType;
  readonly #root: string;
  readonly #include: readonly string[];
  readonly #given = new Map<string, SchemaReference>();
  readonly #missing = new Set<string>();
  /** The files that the URIs of JSON Schemas stand for. */
  readonly #uris = new Map<string, string>();
  #avroFiles: Map<string, { path: string; name: string }[]>[] | undefined;

  constructor(type: SchemaType, root: string, include: readonly string[], given: LinkOptions["given"] = []) {
    this.#type = type;
    this.#root = root;
    this.#include = include;
    for (const { reference, imports } of given) {
      for (const { name, text } of imports) {
        for (const provided of [name, ...(type === "AVRO" ? namesOf(type, text).defined : [])])
          if (provided === reference.name || !this.#given.has(provided)) this.#given.set(provided, reference);
      }
    }
  }

  hint(): string {
    if (this.#missing.size === 0) return "";
    const names = [...this.#missing].slice(0, 5).map(quoted).join(", ");
    const remedy =
      this.#type === "JSON" ? "a $ref is relative to its file" : "name its folder with --include";
    return `\nno file was found for ${names}; ${remedy}`;
  }

  /** `chain` has the real paths of the files that lead to this one, and its own. */
  async usesOf(path: string, text: string, chain: string[], ownName = ""): Promise<LinkedFile["uses"]> {
    const uses = new Set<LinkedFile | SchemaReference>();
    for (const names of namesOf(this.#type, text).needs) {
      const given = names.map((name) => this.#given.get(name)).find((reference) => reference !== undefined);
      const found = given ? null : await this.#find(names, path);
      if (found !== null) uses.add(await this.#link(found.name, realPathOf(found.path), chain, ownName));
      else if (given) uses.add(given);
      else this.#missing.add(names[0]!);
    }
    return [...uses];
  }

  async #link(name: string, path: string, chain: string[], userName: string): Promise<LinkedFile> {
    if (chain.at(-1) === path) {
      const remedy = this.#type === "JSON" ? 'start the $ref with "#" instead' : "remove that reference";
      throw new UsageError(`${shown(path)} refers to itself as ${quoted(name)}; ${remedy}`);
    }
    if (chain.includes(path)) {
      const cycle = [...chain.slice(chain.indexOf(path)), path].map(shown).join(" -> ");
      throw new UsageError(`references cannot form a cycle: ${cycle}; put these schemas into one file`);
    }
    // A registry knows a JSON Schema only by the text of the $ref, not by the folder that it was in.
    const uris = this.#type === "JSON" ? [relativeTo(name), relativeTo(name, relativeTo(userName))] : [name];
    for (const uri of uris) {
      const other = this.#uris.get(uri) ?? path;
      this.#uris.set(uri, path);
      if (other === path) continue;
      const both = `both ${shown(other)} and ${shown(path)}`;
      throw new UsageError(`in a registry, ${quoted(name)} would stand for ${both}; rename one of them`);
    }
    const linked = this.files.get(name);
    if (linked !== undefined) return linked;
    if (this.files.size + chain.length > limits.schemaReferencesMax)
      throw new UsageError(`${this.#root} refers to more than ${limits.schemaReferencesMax} files`);
    const text = await readTextFile(path, "the schema");
    const uses = await this.usesOf(path, text, [...chain, path], name);
    const file = { path: shown(path), name, text, uses };
    this.files.set(name, file);
    return file;
  }

  async #find(names: readonly string[], from: string): Promise<{ path: string; name: string } | null> {
    if (this.#type === "AVRO") return await this.#findAvro(names);
    const name = names[0]!;
    const searched = this.#include.length > 0 ? this.#include : [dirname(this.#root), "."];
    const paths =
      this.#type === "JSON"
        ? [join(dirname(from), percentDecoded(name))]
        : searched.map((each) => (resolve(each).endsWith(join("/", name)) ? each : join(each, name)));
    const path = paths.find((each) => kindOf(each) === "file");
    return path === undefined ? null : { path, name };
  }

  /** Included files come first, then included folders, then the folder of the schema itself. */
  async #findAvro(names: readonly string[]): Promise<{ path: string; name: string } | null> {
    const folders = this.#include.filter((each) => kindOf(each) === "folder");
    this.#avroFiles ??= [
      await avroIndex(this.#include.filter((each) => !folders.includes(each))),
      await avroIndex(folders.flatMap((folder) => avroFilesIn(folder, true))),
      await avroIndex(avroFilesIn(dirname(this.#root), false)),
    ];
    for (const name of names) {
      const all = this.#avroFiles.map((index) => index.get(name)).find((files) => files !== undefined) ?? [];
      // Other files may spell out a type that also has a file of its own.
      const own = all.filter((file) => file.name === name);
      const found = own.length > 0 ? own : all;
      if (found.length === 1) return found[0]!;
      const paths = found.map(({ path }) => shown(path)).join(", ");
      if (found.length > 1)
        throw new UsageError(`${quoted(name)} is defined in each of ${paths}; choose with --include FILE`);
    }
    return null;
  }
}

function avroFilesIn(folder: string, recursive: boolean): string[] {
  const paths = readdirSync(folder, { recursive, encoding: "utf8" }).map((name) => join(folder, name));
  return paths.filter((path) => extname(path).toLowerCase() === ".avsc" && kindOf(path) === "file").sort();
}

/** The files that define each type, with the name of their outermost type. Copies count once. */
async function avroIndex(paths: readonly string[]): Promise<Map<string, { path: string; name: string }[]>> {
  const index = new Map<string, { path: string; name: string }[]>();
  const texts = new Set<string>();
  for (const path of paths) {
    const text = await readTextFile(path, "the schema");
    if (texts.has(text)) continue;
    texts.add(text);
    const { defined } = namesOf("AVRO", text);
    for (const name of defined) index.set(name, [...(index.get(name) ?? []), { path, name: defined[0]! }]);
  }
  return index;
}
