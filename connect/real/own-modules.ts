// adapter: imports the modules with a user's own connectors and transforms. Only the worker's setting
// `connectors` leads here; no configuration of a connector does.
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { createRequire, findPackageJSON, registerHooks } from "node:module";
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { ConnectorType } from "../config/connector-types.ts";
import { isConnector } from "../connector.ts";
import { ConfigError, fullMessage } from "../errors.ts";
import type { TransformType } from "../transforms/transform-type.ts";

export interface OwnModule {
  readonly types: readonly ConnectorType[];
  readonly transforms: readonly [string, TransformType][];
}

const extension = /\.[cm]?[jt]s$/;

/** `name` is a file URL, a path or the name of an installed package, relative to the working directory. */
function fileOf(name: string): string {
  const isPath = /^\.{1,2}[/\\]/.test(name) || isAbsolute(name) || (extension.test(name) && existsSync(name));
  if (isPath || name.startsWith("file:")) {
    const path = isPath ? resolve(name) : fileURLToPath(name);
    if (!existsSync(path)) throw new ConfigError(`connectors: there is no file ${path}`, "connectors");
    return realpathSync(path);
  }
  try {
    return createRequire(join(process.cwd(), "worker.js")).resolve(name);
  } catch (error) {
    const message = `connectors: there is no package ${name} here; install it with: npm install ${name}`;
    throw new ConfigError(message, "connectors", error);
  }
}

interface Project {
  readonly folder: string;
  readonly name?: unknown;
  readonly type?: unknown;
}

function projectOf(file: string): Project {
  try {
    const manifest = findPackageJSON(pathToFileURL(file))!;
    return { ...JSON.parse(readFileSync(manifest, "utf8")), folder: dirname(manifest) };
  } catch {
    return { folder: dirname(file) };
  }
}

/**
 * A name for a module that is the same in every copy of its project, such as `shop/connectors/events.ts`: the
 * name of the package, and the path within it.
 */
export function portablePath(file: string): string {
  const { folder, name } = projectOf(file);
  return [typeof name === "string" ? name : ".", ...relative(folder, file).split(sep)].join("/");
}

const moduleSyntax = /^[ \t]*(import\s*[{*"']|import\s+[\w$]+[\s,]|export\s+(?!=)|export[{*])/m;

/** The URLs of users' modules, and of the files that they import from their own project. */
const ownUrls = new Set<string>();

/**
 * `npm init` makes a CommonJS project, in which Node refuses `import` and `export` in .ts and .js files. This
 * lets the syntax decide, for a connector's module and the project's files that it imports.
 */
function allowModuleSyntax(url: string): void {
  const isFirst = ownUrls.size === 0;
  ownUrls.add(url);
  if (!isFirst) return;
  registerHooks({
    resolve(specifier, context, next) {
      const found = next(specifier, context);
      const isImported = ownUrls.has(context.parentURL ?? "") && specifier.startsWith(".");
      if (!isImported && !ownUrls.has(found.url)) return found;
      ownUrls.add(found.url);
      const language = /\.([jt]s)$/.exec(found.url)?.[1];
      if (language === undefined || !moduleSyntax.test(readFileSync(new URL(found.url), "utf8")))
        return found;
      return { ...found, format: language === "ts" ? "module-typescript" : "module" };
    },
  });
}

const isTransform = (value: unknown): value is TransformType =>
  typeof value === "object" && value !== null && "create" in value && "options" in value;

/** The exports of a CommonJS module are the properties of its default export. */
function exportsOf(namespace: Readonly<Record<string, unknown>>): [string, unknown][] {
  const { "module.exports": _whole, ...named } = namespace;
  const inner = named.default;
  const isPlugin = isConnector(inner) || isTransform(inner);
  return Object.entries(isPlugin || typeof inner !== "object" ? named : { ...named, ...inner });
}

/** Throws ConfigError. */
export async function loadOwnModule(name: string): Promise<OwnModule> {
  const file = fileOf(name);
  const url = pathToFileURL(file).href;
  const shown = name.startsWith("file:") ? file : name;
  if (projectOf(file).type !== "module") allowModuleSyntax(url);
  let exported: [string, unknown][];
  try {
    exported = exportsOf(await import(url));
  } catch (error) {
    const message = `connectors: ${shown} cannot be loaded: ${fullMessage(error)}`;
    throw new ConfigError(message, "connectors", error);
  }
  const nameOf = (exportName: string): string =>
    exportName === "default" ? basename(shown).replace(extension, "") : exportName;
  const connectors = exported.flatMap(([exportName, value]) =>
    isConnector(value) ? [{ exportName, connector: value }] : [],
  );
  const modulePaths = [portablePath(file), url];
  const types = connectors.map(({ exportName, connector }): ConnectorType => {
    const { name: className = nameOf(exportName), version = "0.0.0" } = connector.definition;
    const isMain = exportName === "default" || connectors.length === 1;
    const paths = [...(isMain ? modulePaths : []), ...modulePaths.map((path) => `${path}#${exportName}`)];
    return { name: className, className, aliases: [], version, connector, paths };
  });
  const transforms = exported.flatMap(([exportName, value]): [string, TransformType][] =>
    isTransform(value) ? [[nameOf(exportName), value]] : [],
  );
  if (types.length + transforms.length > 0) return { types, transforms };
  throw new ConfigError(
    `connectors: ${shown} exports no source(...), sink(...) or transform(...)`,
    "connectors",
  );
}
