// Reads the files that configure workers and connectors: JSON, properties, templates and their uses.
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import {
  configFileText,
  configJson,
  type NewConnector,
  parseProperties,
  readConnectorFile,
} from "../../../connect/config/properties.ts";
import type { Config } from "../../../connect/options.ts";
import { portablePath } from "../../../connect/real/own-modules.ts";
import {
  expandTemplate,
  isTemplate,
  isTemplateUse,
  readTemplate,
  type Template,
} from "../../../connect/templates.ts";
import { UsageError } from "../usage-error.ts";

export interface ConnectorFiles {
  readonly connectors: readonly NewConnector[];
  /** File URLs of the modules that the configurations name by path. */
  readonly modules: readonly string[];
}

interface ReadFile {
  readonly path: string;
  readonly text: string;
  /** Undefined if the file is not JSON. */
  readonly json: unknown;
}

/** Project files that may sit next to the configurations of custom connectors. */
const otherFile = /^(\.|package(-lock)?\.json$|[jt]sconfig\b.*\.json$)/;

function filesIn(path: string): string[] {
  if (!existsSync(path)) throw new UsageError(`there is no file or folder ${path}`);
  if (!statSync(path).isDirectory()) return [path];
  const names = readdirSync(path).filter(
    (name) => /\.(json|properties)$/.test(name) && !otherFile.test(name),
  );
  if (names.length === 0) throw new UsageError(`${path} contains no .json or .properties files`);
  return names.sort().map((name) => join(path, name));
}

/** Turns any error into a UsageError that names the file. */
function inFile<T>(path: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    const { message } = error as Error;
    throw new UsageError(message.startsWith(path) ? message : `${path}: ${message}`);
  }
}

function read(path: string): ReadFile {
  const text = inFile(path, () => configFileText(readFileSync(path)));
  return { path, text, json: inFile(path, () => configJson(text, path)) };
}

/** Throws UsageError. */
export function readWorkerFile(path: string): Config {
  return inFile(path, () => parseProperties(configFileText(readFileSync(path))));
}

/** Throws UsageError. */
export function readConnectorFiles(paths: readonly string[]): ConnectorFiles {
  const files = paths.flatMap(filesIn).map(read);
  const modules = new Map<string, string>();
  const templates = new Map<string, Template>();
  const templatePaths = new Map<unknown, string>();
  for (const { path, json } of files.filter((file) => isTemplate(file.json))) {
    const template = inFile(path, () => readTemplate(json));
    if (templates.has(template.name)) throw new UsageError(`two files define the template ${template.name}`);
    templates.set(template.name, template);
    templatePaths.set(template.name, path);
  }
  const connectors = files.flatMap(({ path, text, json }) =>
    inFile(path, () => {
      if (isTemplate(json)) return [];
      if (!isTemplateUse(json)) return [withModule(readConnectorFile(text, path), path, modules)];
      const templatePath = templatePaths.get((json as { use: string }).use)!;
      return expandTemplate(json, templates).map((connector) => withModule(connector, templatePath, modules));
    }),
  );
  const names = connectors.map(({ name }) => name);
  const twice = names.find((name, index) => names.indexOf(name) !== index);
  if (twice !== undefined) throw new UsageError(`two files describe the connector ${twice}`);
  // The list goes into a comma-separated setting.
  return { connectors, modules: [...modules.values()].map((url) => url.replaceAll(",", "%2C")) };
}

/**
 * A class such as `./events.ts` is a module relative to the configuration's file. It is replaced by a name
 * that a worker on another machine also recognizes. `modules` collects the URLs by that name.
 */
function withModule(connector: NewConnector, configPath: string, modules: Map<string, string>): NewConnector {
  const given = connector.config["connector.class"]?.trim() ?? "";
  const [, path, exported = ""] = /^(\.{0,2}\/.*?|[^:]*\.[cm]?[jt]s)(#[\w$]+)?$/.exec(given) ?? [];
  if (path === undefined) return connector;
  const resolved = resolve(dirname(configPath), path);
  if (!existsSync(resolved)) {
    // Without "./", it may be the name under which a worker has loaded a module.
    if (!/^[./]/.test(path)) return connector;
    throw new Error(`connector.class is ${given}, but there is no file ${resolved}`);
  }
  const file = realpathSync(resolved);
  const url = pathToFileURL(file).href;
  const name = portablePath(file);
  if ((modules.get(name) ?? url) !== url) {
    throw new Error(`two different modules are called ${name}; rename one, or put both in one npm project`);
  }
  modules.set(name, url);
  return { ...connector, config: { ...connector.config, "connector.class": name + exported } };
}
