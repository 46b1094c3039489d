// The libraries that the packages contain instead of depending on them. They are plain JavaScript,
// and as dependencies they would install some 60 packages, mostly files that are never loaded.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { dirname, join } from "node:path";
import { type Plugin, rolldown } from "rolldown";

/** Libraries that the sources import. Each ends up in the chunk of its importer. */
export const bundledImports: readonly string[] = [
  "@peculiar/x509",
  "cli-table3",
  "fastest-levenshtein",
  "reflect-metadata",
];

/** Libraries that a client loads with `loadLibrary`. */
export const clientLibraries: readonly string[] = [
  "jks-js",
  "jks-js/lib/keystore/PKCS12Parser.js",
  "node-forge",
  "pino",
  "pino-pretty",
];

const loaderFile = "vendor/load-library.cjs";
const protobufSource = "registry/formats/protobuf/library.ts";
const protobufFile = "vendor/load-protobuf.cjs";

/** Source files that call `createRequire`, which bundlers cannot follow, and their replacements in dist. */
export const loaders: Readonly<Record<string, string>> = {
  "base/real/load-library.ts": loaderFile,
  [protobufSource]: protobufFile,
};

/** `require("fs")` throws once a bundler has turned the library into an ES module. */
export const builtinsAtRunTime: Plugin = {
  name: "builtins at run time",
  transform: {
    filter: { id: /node_modules/, code: "require(" },
    handler: (code) => ({
      code: code.replace(/(?<![.\w])require\(["']([\w:/]+)["']\)/g, (call, name) =>
        isBuiltin(name) ? `globalThis.process.getBuiltinModule("${name}")` : call,
      ),
      map: null,
    }),
  },
};

/**
 * Writes `libraries` and their loader as CommonJS, which both module systems can load synchronously. A
 * bundler follows the loader's literal `require` calls, and leaves the last one alone, which loads native
 * modules. Returns the paths of all modules in the output.
 */
export async function bundleLibraries(dist: string, libraries: readonly string[]): Promise<string[]> {
  const nameOf = (library: string): string => library.replaceAll("/", "-");
  await using build = await rolldown({
    cwd: import.meta.dirname,
    input: Object.fromEntries(libraries.map((library) => [nameOf(library), library])),
    platform: "node",
    plugins: [builtinsAtRunTime],
  });
  const { output } = await build.write({
    dir: join(dist, dirname(loaderFile)),
    format: "cjs",
    entryFileNames: "[name].cjs",
    chunkFileNames: "[name]-[hash].cjs",
    comments: { jsdoc: false },
  });
  const lines = libraries.map((one) => `  if (name === "${one}") return require("./${nameOf(one)}.cjs");\n`);
  const loader = `exports.loadLibrary = (name) => {\n${lines.join("")}  return require(name);\n};\n`;
  writeFileSync(join(dist, loaderFile), loader);
  return output.flatMap((file) => (file.type === "chunk" ? file.moduleIds : []));
}

/**
 * Writes the loader of @bufbuild/protobuf. It is a file of its own, so that a user's bundle has the library
 * only if it has `/schemas`. Returns the paths of all modules in the output.
 */
export async function bundleProtobuf(dist: string, library: "contained" | "dependency"): Promise<string[]> {
  const plainRequire: Plugin = {
    name: "plain require",
    transform: {
      filter: { id: /\.ts$/ },
      handler: (code) => code.replace(/^.*createRequire.*$/gm, "").replaceAll("load(", "require("),
    },
  };
  await using build = await rolldown({
    cwd: join(import.meta.dirname, "../.."),
    input: protobufSource,
    platform: "node",
    external: library === "dependency" ? [/^@bufbuild/] : [],
    plugins: [plainRequire],
  });
  const file = join(dist, protobufFile);
  const { output } = await build.write({ file, format: "cjs", comments: { jsdoc: false } });
  return output[0].moduleIds;
}

/** Writes dist/licenses.txt: the name, version and license of each package that has one of `modules`. */
export function writeLicenses(dist: string, modules: readonly string[]): void {
  const folders = modules.flatMap((id) => /^.*node_modules[\\/](@[^\\/]+[\\/])?[^\\/]+/.exec(id)?.[0] ?? []);
  const texts = [...new Set(folders)].sort().map((folder) => {
    const read = (file: string): string => readFileSync(join(folder, file), "utf8");
    const { name, version, license } = JSON.parse(read("package.json"));
    const files = readdirSync(folder).filter((file) => /^(licen[cs]e|notice)/i.test(file));
    // Some packages have their license only at the end of the README, or at the top of their files.
    const text =
      files.length > 0
        ? files.map(read).join("\n")
        : (licenseInReadme(folder) ?? licenseInHeaders(modules.filter((id) => id.startsWith(folder))));
    if (text === undefined) throw new Error(`build: ${name} is bundled, but its license was not found`);
    return `## ${name} ${version} (${license})\n\n${text.trim()}\n`;
  });
  writeFileSync(join(dist, "licenses.txt"), texts.join("\n"));
}

function licenseInReadme(folder: string): string | undefined {
  const readme = readdirSync(folder).find((file) => /^readme/i.test(file));
  return readme && /^#+ Licen[cs]\w+\s(.*)/ims.exec(readFileSync(join(folder, readme), "utf8"))?.[1];
}

function licenseInHeaders(files: readonly string[]): string | undefined {
  const headers = files.flatMap(
    (file) => /^\/\/ Copyright.*(\n\/\/.*)+/m.exec(readFileSync(file, "utf8"))?.[0] ?? [],
  );
  return [...new Set(headers)].join("\n\n").replace(/^\/\/ ?/gm, "") || undefined;
}
