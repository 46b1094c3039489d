// core: fills in ${env:NAME}, ${file:PATH:KEY} and ${dir:FOLDER:FILE} in the settings that a node starts
// with, as Kafka's config providers do. Settings that arrive over the network never pass through here.
import { FormatError } from "../../base/formats/format-error.ts";
import { parseProperties } from "../../base/formats/properties.ts";
import { ConfigError } from "./setting-types.ts";

export interface VariableSources {
  /** The value of config.providers.NAME.class, by name. */
  readonly classes: ReadonlyMap<string, string>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Throws ConfigError. */
  readFile(path: string): string;
}

const provider = "org.apache.kafka.common.config.provider.";
const kindsByClass: ReadonlyMap<string, string> = new Map([
  [`${provider}EnvVarConfigProvider`, "env"],
  [`${provider}FileConfigProvider`, "file"],
  [`${provider}DirectoryConfigProvider`, "dir"],
]);
const kinds = [...kindsByClass.values()];

/**
 * Throws ConfigError for a variable without a value, whose text would otherwise become the password. Text
 * that names no provider stays as it is.
 */
export function fillVariables(text: string, sources: VariableSources): string {
  return text.replaceAll(/\$\{([\w-]+):([^}]*)\}/g, (variable, name: string, reference: string) => {
    const className = sources.classes.get(name);
    const kind = className === undefined ? name : kindsByClass.get(className);
    if (kind === undefined)
      throw new ConfigError(`${variable} needs the Java class ${className}; use \${file:PATH:KEY} instead`);
    if (!kinds.includes(kind)) return variable;
    const colon = reference.lastIndexOf(":");
    const path = reference.slice(0, Math.max(0, colon));
    const key = reference.slice(colon + 1);
    if (kind !== "env" && path === "")
      throw new ConfigError(`${variable} needs a path; write \${${name}:PATH:KEY}`);
    if (kind === "dir") return sources.readFile(`${path}/${key}`).replace(/\r?\n$/, "");
    const value = kind === "env" ? sources.environment[key] : propertyOf(sources, path, key);
    if (typeof value === "string") return value;
    throw new ConfigError(`${variable} has no value: ${path || "the environment"} has no ${key}`);
  });
}

function propertyOf(sources: VariableSources, path: string, key: string): string | undefined {
  try {
    const properties = parseProperties(sources.readFile(path), { isLenient: true });
    return properties.findLast(({ name }) => name === key)?.value;
  } catch (error) {
    // The parser's message may quote a line.
    throw error instanceof FormatError ? new ConfigError(`${path} is not a properties file`) : error;
  }
}
