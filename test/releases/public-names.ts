// test: lists what programs and scripts can refer to in a package: exported names with their members, and
// commands with their flags. Each list has one line per export or command, followed by its words.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { API, type Checker, SymbolFlags, type Symbol as TypeSymbol } from "typescript/unstable/sync";

/** By export or command: its members, or its flags. */
export type Names = Map<string, string[]>;

/** The specifiers by which a program in `project` can import the package's modules. */
function entriesOf(project: string): string[] {
  const { exports } = JSON.parse(readFileSync(join(project, "node_modules/ottla/package.json"), "utf8"));
  return Object.keys(exports)
    .filter((path) => !path.endsWith(".json"))
    .map((path) => `ottla${path.slice(1)}`);
}

/** Properties and methods of a class, interface or object type, or the strings of a union such as a code. */
function membersOf(symbol: TypeSymbol, checker: Checker): string[] {
  if ((symbol.flags & SymbolFlags.Type) === 0) return [];
  const type = checker.getDeclaredTypeOfSymbol(symbol);
  const variants = type.isUnionType() ? type.getTypes() : [type];
  const members = variants.flatMap((variant) => {
    if (variant.isStringLiteralType()) return [JSON.stringify(variant.value)];
    return checker.getPropertiesOfType(variant).filter(isOwn).map(nameOf);
  });
  if ((symbol.flags & SymbolFlags.Class) === 0) return members;
  const statics = checker.getPropertiesOfType(checker.getTypeOfSymbol(symbol)!).filter(isOwn);
  return [...members, ...statics.map((one) => `static:${nameOf(one)}`)];
}

/** False for private fields, and for members inherited from the standard library or a dependency. */
function isOwn({ name, declarations }: TypeSymbol): boolean {
  return !name.includes("#") && declarations.some(({ path }) => path.includes("/ottla/dist/"));
}

/** The compiler names `[Symbol.dispose]` with an id that changes from run to run. */
function nameOf({ name }: TypeSymbol): string {
  return name.replace(/^.*@(\w+)@\d+$/, "[Symbol.$1]");
}

/** What each entry exports at run time. The types alone do not show that a class can be imported. */
function exportedValues(project: string, entries: readonly string[]): Record<string, string[]> {
  const fields = entries.map((entry) => `"${entry}": Object.keys(await import("${entry}"))`);
  const script = `console.log(JSON.stringify({ ${fields.join(", ")} }))`;
  const args = ["--input-type=module", "--eval", script];
  return JSON.parse(execFileSync(process.execPath, args, { cwd: project, encoding: "utf8" }));
}

/** `project` is a folder in which the package is installed. */
export function exportedNames(project: string): Names {
  const entries = entriesOf(project);
  const file = join(project, "entries.mts");
  const config = join(project, "tsconfig.json");
  const text = entries.map((entry) => `import "${entry}";\n`).join("");
  const compilerOptions = { module: "nodenext", target: "esnext", strict: true, types: ["node"] };
  writeFileSync(file, text);
  writeFileSync(config, JSON.stringify({ compilerOptions, files: [file] }));
  const values = exportedValues(project, entries);
  const api = new API({ cwd: project });
  try {
    const { checker } = api.updateSnapshot({ openProjects: [config] }).getProject(config)!;
    const names: Names = new Map();
    for (const entry of entries) {
      const module = checker.getSymbolAtPosition(file, text.indexOf(`"${entry}"`) + 1)!;
      for (const exported of checker.getExportsOfModule(module)) {
        const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
        const words = [...new Set(membersOf(symbol, checker))].sort();
        if (symbol.flags & SymbolFlags.Type) words.unshift("(type)");
        if (values[entry]!.includes(exported.name)) words.unshift("(value)");
        names.set(`${entry} ${exported.name}`, words);
      }
    }
    return names;
  } finally {
    api.close();
  }
}

/** Aliases, flags, the choices of each flag, and the environment variables that stand in for flags. */
export function commandNames(command: Command, parent = ""): Names {
  const name = `${parent} ${command.name()}`.trim();
  const words = command.options.flatMap(({ short, long, argChoices = [], envVar }) => [
    ...[short, long].filter((flag) => flag !== undefined),
    ...argChoices.map((choice) => `${long}=${choice}`),
    ...(envVar === undefined ? [] : [`${long}=$${envVar}`]),
  ]);
  return new Map([
    [name, [...command.aliases().map((alias) => `alias:${alias}`), ...words]],
    ...command.commands.flatMap((one) => [...commandNames(one, name)]),
  ]);
}

export function formatNames(names: Names): string {
  const lines = [...names].map(([name, words]) => `${[`${name}:`, ...words].join(" ")}\n`);
  return lines.sort().join("");
}

/** What `recorded`, the output of `formatNames`, has and `names` lacks. */
export function missingNames(recorded: string, names: Names): string[] {
  return recorded
    .trimEnd()
    .split("\n")
    .flatMap((line) => {
      const [, name = "", words = ""] = /^([^:]+):(.*)$/.exec(line)!;
      const present = names.get(name);
      if (present === undefined) return [name];
      const expected = words.match(/"[^"]*"|\S+/g) ?? [];
      return expected.filter((word) => !present.includes(word)).map((word) => `${name}: ${word}`);
    });
}
