// core: reads the worker's `config.providers` settings: which providers exist, and what each may read.

import {
  type Config,
  type Findings,
  list,
  type OptionTable,
  Report,
  readOptions,
  requireOptions,
  text,
} from "../options.ts";
import { javaPattern } from "../transforms/java-pattern.ts";
import { hasLogins } from "./rest-settings.ts";
import { undeclaredOptions } from "./undeclared-options.ts";

export const providersOption = {
  "config.providers": list("Names of config providers in addition to file, directory and env.", []),
} satisfies OptionTable;

export const deniedOptions = {
  "env.denied": list("Environment variables that connectors may not read.", []),
  "files.denied": list("Files and folders that connectors may not use, even through a variable.", []),
} satisfies OptionTable;

/** These follow `config.providers.<name>.`. */
const providerOptions = {
  class: text("FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider.", null),
  "param.allowed.paths": list("Folders that a file or directory provider may read.", []),
  "param.allowlist.pattern": text("Regular expression for the names that an env provider may read.", null),
} satisfies OptionTable;

const kinds = ["file", "directory", "env"] as const;
type Kind = (typeof kinds)[number];

const kindsByClass = new Map<string, Kind>([
  ["FileConfigProvider", "file"],
  ["DirectoryConfigProvider", "directory"],
  ["EnvVarConfigProvider", "env"],
]);

type Pattern = Pick<RegExp, "test">;

export interface Provider {
  readonly kind: Kind;
  /** Null if it may read every folder. */
  readonly allowedPaths: readonly string[] | null;
  /** A name must match one of these. Null if it may read every environment variable. */
  readonly allowedNames: readonly Pattern[] | null;
}

/** What no connector may read, whatever the providers allow. */
export function readDenied(worker: Config): { names: readonly string[]; files: readonly string[] } {
  const options = requireOptions(deniedOptions, worker);
  return { names: options["env.denied"], files: options["files.denied"] };
}

/** Throws ConfigError for an invalid pattern. */
export function readProviders(
  worker: Config,
): Findings & { readonly providers: ReadonlyMap<string, Provider> } {
  const names = [...new Set([...kinds, ...requireOptions(providersOption, worker)["config.providers"]])];
  const report = new Report();
  const { problems, warnings } = report;
  const declared = names.flatMap((name) => {
    const prefix = `config.providers.${name}.`;
    const { values } = readOptions(providerOptions, worker, prefix);
    const className = values.class?.trim().split(".").at(-1);
    const kind = className === undefined ? kinds.find((item) => item === name) : kindsByClass.get(className);
    if (kind === undefined) {
      const supported = `The supported classes are ${[...kindsByClass.keys()].join(", ")}.`;
      warnings.set(`${prefix}class`, `The config provider ${name} is not available. ${supported}`);
      return [];
    }
    const misplaced = `${prefix}param.${kind === "env" ? "allowed.paths" : "allowlist.pattern"}`;
    if (misplaced in worker) problems.set(misplaced, `${misplaced} does not apply to a ${kind} provider.`);
    const source = values["param.allowlist.pattern"];
    const patterns = source === null ? [] : [javaPattern(source, `${prefix}param.allowlist.pattern`)];
    return [{ name, kind, paths: values["param.allowed.paths"], patterns }];
  });
  const unavailable = names.filter((name) => !declared.some((provider) => provider.name === name));
  const table = Object.fromEntries(
    names.flatMap((name) => Object.entries(providerOptions).map(([key, item]) => [`${name}.${key}`, item])),
  );
  const isOfUnavailable = (key: string): boolean => unavailable.some((name) => key.startsWith(`${name}.`));
  report.add(undeclaredOptions(table, worker, "config.providers.", isOfUnavailable));

  // A provider without a restriction of its own inherits the others', or it would be a way around them.
  const firstSet = <T>(...lists: (readonly T[] | undefined)[]): readonly T[] | null =>
    lists.find((items) => items !== undefined && items.length > 0) ?? null;
  const filePaths = declared.find(({ name }) => name === "file")?.paths;
  const allPaths = declared.flatMap(({ paths }) => paths);
  const allPatterns = declared.flatMap(({ patterns }) => patterns);
  // Anyone who can reach a worker of a group could otherwise read the files of its machine.
  const defaultPaths = worker["group.id"] === undefined && !hasLogins(worker) ? null : [];
  const providers = declared.map(({ name, kind, paths, patterns }): [string, Provider] => [
    name,
    {
      kind,
      allowedPaths: firstSet(paths, filePaths, allPaths) ?? defaultPaths,
      allowedNames: firstSet(patterns, allPatterns) ?? (hasLogins(worker) ? [] : null),
    },
  ]);
  return { providers: new Map(providers), problems, warnings };
}
