// adapter: reads files that describe connectors: JSON or properties, templates and their uses, single files
// and folders.
import { readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { type NewConnector, readConnectorFile } from "../../connect/config/properties.ts";
import {
  expandTemplate,
  isTemplate,
  isTemplateUse,
  readTemplate,
  type Template,
} from "../../connect/templates.ts";
import { UsageError } from "../usage-error.ts";

export interface ConnectorFiles {
  readonly connectors: readonly NewConnector[];
  /** Modules of the user's own connectors, which the configurations name by path. */
  readonly modules: readonly string[];
}

interface ReadFile {
  readonly path: string;
  readonly text: string;
  /** Undefined: not JSON. */
  readonly json: unknown;
}

function filesIn(path: string): string[] {
  let isFolder: boolean;
  try {
    isFolder = statSync(path).isDirectory();
  } catch {
    throw new UsageError(`there is no file or folder ${path}`);
  }
  if (!isFolder) return [path];
  const names = readdirSync(path).filter((name) => /\.(json|properties)$/.test(name));
  if (names.length === 0) throw new UsageError(`${path} has no files that end with .json or .properties`);
  return names.sort().map((name) => join(path, name));
}

function read(path: string): ReadFile {
  const text = readFileSync(path, "utf8").replace(/^\uFEFF/, "");
  try {
    return { path, text, json: JSON.parse(text) };
  } catch {
    return { path, text, json: undefined };
  }
}

/** Throws UsageError, which names the file. */
export function readConnectorFiles(paths: readonly string[]): ConnectorFiles {
  const files = paths.flatMap(filesIn).map(read);
  const modules = new Set<string>();
  const templates = new Map<string, Template>();
  const within = <T>(path: string, run: () => T): T => {
    try {
      return run();
    } catch (error) {
      if (error instanceof UsageError) throw error;
      const { message } = error as Error;
      throw new UsageError(message.includes(path) ? message : `${path}: ${message}`);
    }
  };
  for (const { path, json } of files) {
    if (!isTemplate(json)) continue;
    const template = within(path, () => readTemplate(json));
    templates.set(template.name, template);
  }
  const connectors = files.flatMap(({ path, text, json }) => {
    if (isTemplate(json)) return [];
    return within(path, () => {
      const found = isTemplateUse(json) ? expandTemplate(json, templates) : [readConnectorFile(text, path)];
      return found.map((connector) => withModule(connector, dirname(path), modules));
    });
  });
  const names = connectors.map(({ name }) => name);
  const twice = names.find((name, index) => names.indexOf(name) !== index);
  if (twice !== undefined) throw new UsageError(`two files describe the connector ${twice}`);
  return { connectors, modules: [...modules] };
}

/** `./events.ts` as the connector's class is a module beside the file. */
function withModule(connector: NewConnector, folder: string, modules: Set<string>): NewConnector {
  const given = connector.config["connector.class"] ?? "";
  if (!/^(\.{1,2})?\//.test(given)) return connector;
  const [path = "", exportName] = given.split("#");
  const { href } = pathToFileURL(resolve(folder, path));
  modules.add(href.replaceAll(",", "%2C"));
  const className = exportName === undefined ? href : `${href}#${exportName}`;
  return { ...connector, config: { ...connector.config, "connector.class": className } };
}
