// adapter: the config providers, which supply the values of ${file:...}, ${directory:...} and ${env:...}.
import { readFileSync, statSync } from "node:fs";
import { isAbsolute, join, sep } from "node:path";
import type { ConnectionConfig } from "../../client/core.ts";
import { filesOfSetting } from "../config/client-security.ts";
import { configFileText, parseProperties } from "../config/properties.ts";
import { type Provider, readDenied, readProviders } from "../config/provider-settings.ts";
import { isWorkerSecurityKey } from "../config/rest-settings.ts";
import { isSecretOption } from "../config/secrets.ts";
import { type ConfigProviders, type LookUp, resolveVariables, variablesIn } from "../config/variables.ts";
import { type Config, throwFirstProblem } from "../options.ts";
import { isDenied, isWithin } from "./allowed-paths.ts";

const fileBytesMax = 4 * 1024 * 1024;

function readAllowed(path: string, { allowedPaths }: Provider, name: string, denied: Denied): string {
  if (isDenied(path, denied.files)) throw new Error(`${path} holds the worker's own credentials`);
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

/** The logins of Ottla's commands, which the worker inherits from the shell that starts it. */
const commandSecrets = ["OTTLA_PASSWORD", "OTTLA_HTTP_PASSWORD", "OTTLA_HTTP_TOKEN"];

interface Denied {
  readonly files: readonly string[];
  readonly names: readonly string[];
}

function providing(
  providers: ReadonlyMap<string, Provider>,
  denied: Denied = { files: [], names: [] },
): ConfigProviders {
  const lookUp: LookUp = ({ provider: name, path, key }) => {
    const provider = providers.get(name)!;
    const read = (file: string): string => readAllowed(file, provider, name, denied);
    if (provider.kind === "directory") return read(join(path, key));
    if (provider.kind === "file") return ownValue(parseProperties(read(path)), key);
    if (denied.names.includes(key)) throw new Error(`${key} is reserved for the worker itself`);
    if (provider.allowedNames?.some((pattern) => pattern.test(key)) === false) {
      const setting = `config.providers.${name}.param.allowlist.pattern`;
      throw new Error(`${key} does not match the worker's ${setting}; add it there`);
    }
    // `process.env` itself ignores what follows a NUL in a name, and on Windows also the case.
    return ownValue({ ...process.env }, key);
  };
  return { providers: [...providers.keys()], lookUp };
}

/** The files with the worker's private keys, passwords and tokens. No connector may use them. */
export function credentialFiles(worker: Config, { ssl, sasl }: Partial<ConnectionConfig> = {}): string[] {
  const own = /\bssl\.key(store)?\.location$|\.token\.endpoint\.url$|^rest\.(password|token)\.file$/;
  const paths = [
    ...readDenied(worker).files,
    ...Object.entries(worker).flatMap(([key, value]) => (own.test(key) ? filesOfSetting(key, value) : [])),
    ...(typeof ssl === "object" ? [ssl.keyFile, ssl.keyStore?.file] : []),
    ...(sasl && "tokenFile" in sasl ? [sasl.tokenFile] : []),
  ];
  // `resolve` would remove a ".." before the links in front of it are followed.
  return paths.flatMap((path) => (path ? [isAbsolute(path) ? path : process.cwd() + sep + path] : []));
}

/** The providers for the configurations of connectors. */
export function configProviders(worker: Config, files = credentialFiles(worker)): ConfigProviders {
  const names = [...commandSecrets, ...readDenied(worker).names];
  return providing(readProviders(worker).providers, { files, names });
}

/**
 * Resolves the variables in the worker's own settings. Their author also wrote the providers' restrictions,
 * so those do not apply. The sources of its credentials are added to `env.denied` and `files.denied`. Throws
 * ConfigError.
 */
export function resolveWorkerConfig(raw: Config): Config {
  const unrestricted = [...readProviders(raw).providers].map(([name, { kind }]): [string, Provider] => [
    name,
    { kind, allowedPaths: null, allowedNames: null },
  ]);
  const { config, problems } = resolveVariables(raw, providing(new Map(unrestricted)));
  throwFirstProblem(problems);
  const kinds = new Map(unrestricted);
  const own = Object.entries(raw)
    .filter(([key]) => isWorkerSecurityKey(key) && isSecretOption({}, key))
    .flatMap(([, value]) => variablesIn(value));
  const denied = { ...config };
  for (const { provider, path, key } of own) {
    const { kind } = kinds.get(provider)!;
    const setting = kind === "env" ? "env.denied" : "files.denied";
    const source = { env: key, file: path, directory: join(path, key) }[kind];
    denied[setting] = denied[setting] ? `${denied[setting]},${source}` : source;
  }
  return denied;
}
