// Bundles the sources into one graph of ES modules or of CommonJS modules. Finding and linking
// hundreds of files would take most of the time that a broker needs to start, or a client to load.
import { isBuiltin } from "node:module";
import { join, posix, relative, sep } from "node:path";
import { type ChunkingContext, type OutputOptions, type Plugin, rolldown } from "rolldown";
import { lineMaps } from "./source-maps.ts";
import { builtinsAtRunTime, bundledImports, loaders } from "./vendor.ts";

export const root: string = join(import.meta.dirname, "../..");

export interface Graph {
  /** The package's dist folder. */
  readonly dist: string;
  readonly format: "esm" | "cjs";
  /** Source files, by the path of their output in `dist`, without an extension. */
  readonly entries: Readonly<Record<string, string>>;
  /** The folder in `dist` for the code that entries share or import on demand. */
  readonly chunks: string;
  /** Source files that should load few chunks, and few modules that they do not need. */
  readonly quickToLoad?: readonly string[];
  /** Runs before any other code. */
  readonly versionCheck: string;
  /** Dependencies of `ottla` that this graph contains instead of importing them. */
  readonly contained?: readonly string[];
}

const distMark = "OTTLA_DIST";

const slashed = (path: string): string => path.replaceAll(sep, "/");
const isOwn = (id: string): boolean => !relative(root, id).split(sep).includes("node_modules");

/**
 * `import.meta.url` of a module is its path in the sources, below dist/ and ending in .js, whichever chunk it
 * is in. Threads, child processes and data files are therefore found by the same relative paths in both.
 */
const mirroredPaths: Plugin = {
  name: "mirrored paths",
  resolveId: (id, importer = root) => {
    const loader = loaders[slashed(relative(root, join(importer, "..", id)))];
    return loader === undefined ? null : { id: `${distMark}/${loader}`, external: true };
  },
  transform: {
    filter: { id: /\.ts$/, code: "import.meta.url" },
    handler(code, id) {
      const path = slashed(relative(root, id)).replace(/\.ts$/, ".js");
      const url = `new URL("${distMark}/${path}", import.meta.url).href`;
      // No line moves, so the source map stays valid.
      return { code: code.replaceAll("import.meta.url", url), map: null };
    },
  },
  renderChunk(code, { fileName }) {
    const dist = posix.relative(posix.dirname(fileName), ".") || ".";
    return { code: code.replaceAll(`${distMark}/`, `${dist}/`), map: null };
  },
};

function importedBy(file: string, context: ChunkingContext): Set<string> {
  const reached = new Set([join(root, file)]);
  if (context.getModuleInfo(join(root, file)) === null) throw new Error(`build: ${file} is not bundled`);
  for (const id of reached)
    for (const next of context.getModuleInfo(id)?.importedIds ?? []) reached.add(next);
  return reached;
}

/**
 * Names a module's chunk after those of `files` that import it. By default every command and dynamic import
 * has a say, which scatters the client over dozens of chunks. Everything imports some of the client, so its
 * modules are divided only by their first importer.
 */
function chunkByImporters(files: readonly string[]): (id: string, context: ChunkingContext) => string | null {
  let closures: { name: string; modules: Set<string> }[] | undefined;
  return (id, context) => {
    // A thread's program must not be in a chunk that others import: it runs when it is loaded.
    if (id.endsWith("-main.ts")) return null;
    closures ??= files.map((file) => ({
      name: file.replace(/(\/index)?\.ts$/, "").replaceAll("/", "-"),
      modules: importedBy(file, context),
    }));
    const importers = closures.filter(({ modules }) => modules.has(id)).map(({ name }) => name);
    return importers.includes("client") ? `client_${importers[0]}` : importers.join("_") || null;
  };
}

/** Returns the paths of all modules in the output. */
export async function bundle(graph: Graph): Promise<string[]> {
  const { dist, format, entries, chunks, quickToLoad, contained = [] } = graph;
  const included = [...bundledImports, ...contained];
  await using build = await rolldown({
    cwd: root,
    input: entries,
    platform: "node",
    preserveEntrySignatures: quickToLoad === undefined ? "strict" : "allow-extension",
    external: (id, importer) =>
      isBuiltin(id) ||
      (importer !== undefined && isOwn(importer) && /^[^./]/.test(id) && !included.includes(id)),
    plugins: [builtinsAtRunTime, mirroredPaths, lineMaps],
  });
  const extension = format === "esm" ? "js" : "cjs";
  const options: OutputOptions = {
    dir: dist,
    format,
    banner: graph.versionCheck,
    entryFileNames: `[name].${extension}`,
    chunkFileNames: ({ name }) => `${chunks}/${name.split("_")[0]}-[hash].${extension}`,
    sourcemap: true,
    // A trace shows the path in the repository below the package's folder, such as ottla/client/errors.ts.
    sourcemapPathTransform: (source, map) => {
      const inRepository = relative(root, join(map, "..", source)).replace(/^.*?(?=node_modules)/, "");
      return slashed(relative(join(map, ".."), join(dist, "..", inRepository)));
    },
    // Editors read the JSDoc from the declarations.
    comments: { jsdoc: false },
    codeSplitting: quickToLoad === undefined || {
      includeDependenciesRecursively: false,
      groups: [{ debugName: "importers", name: chunkByImporters(quickToLoad) }],
    },
    // Without a flag, Jest cannot run `import()`.
    dynamicImportInCjs: false,
    strict: format === "cjs",
  };
  const { output } = await build.write(options);
  return output.flatMap((file) => (file.type === "chunk" ? file.moduleIds : []));
}
