// adapter: the config providers, which supply the values of ${file:...}, ${directory:...} and ${env:...}.
import { readFileSync, statSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { configFileText, parseProperties } from "../config/properties.ts";
import { type Provider, readProviders } from "../config/provider-settings.ts";
import { type ConfigProviders, type LookUp, resolveVariables } from "../config/variables.ts";
import { type Config, throwFirstProblem } from "../options.ts";
import { isWithin } from "./allowed-paths.ts";

const fileBytesMax = 4 * 1024 * 1024;

function readAllowed(path: string, { allowedPaths }: Provider, name: string): string {
  if (!isAbsolute(path)) throw new Error(`${path} should be an absolute path`);
  if (allowedPaths !== null && !isWithin(path, allowedPaths)) {
    const setting = `config.providers.${name}.param.allowed.paths`;
    throw new Error(`the worker may not read ${path}; add the folder to its ${setting} setting`);
  }
  // A pipe or a device would block the whole worker.
  const stats = statSync(path);
  if (!stats.isFile() || stats.size > fileBytesMax) throw new Error(`${path} is not a file of at most 4 MiB`);
  return configFileText(readFileSync(path));
}

const ownValue = (values: Readonly<Record<string, string | undefined>>, key: string): string | undefined =>
  Object.hasOwn(values, key) ? values[key] : undefined;

function providing(providers: ReadonlyMap<string, Provider>): ConfigProviders {
  const lookUp: LookUp = ({ provider: name, path, key }) => {
    const provider = providers.get(name)!;
    if (provider.kind === "directory") return readAllowed(join(path, key), provider, name);
    if (provider.kind === "file") return ownValue(parseProperties(readAllowed(path, provider, name)), key);
    if (provider.allowedNames?.some((pattern) => pattern.test(key)) === false) {
      throw new Error(`${key} does not match the worker's config.providers.${name}.param.allowlist.pattern`);
    }
    return ownValue(process.env, key);
  };
  return { providers: [...providers.keys()], lookUp };
}

/** The providers for the configurations of connectors. */
export function configProviders(worker: Config): ConfigProviders {
  return providing(readProviders(worker).providers);
}

/**
 * Resolves the variables in the worker's own settings. Their author also wrote the providers' restrictions,
 * so those do not apply. Throws ConfigError.
 */
export function resolveWorkerConfig(raw: Config): Config {
  const unrestricted = [...readProviders(raw).providers].map(([name, { kind }]): [string, Provider] => [
    name,
    { kind, allowedPaths: null, allowedNames: null },
  ]);
  const { config, problems } = resolveVariables(raw, providing(new Map(unrestricted)));
  throwFirstProblem(problems);
  return config;
}
