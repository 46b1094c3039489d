// core: resolves variables such as ${file:/run/db.properties:password} and ${env:REGION}. Unlike in Kafka, a
// variable without a value is an error, because its text would otherwise be used as the password.
import type { Config } from "../options.ts";

export interface VariableName {
  readonly provider: string;
  /** Empty for a provider without paths. */
  readonly path: string;
  readonly key: string;
}

/** Returns undefined if there is no such key. Throws if the source cannot or may not be read. */
export type LookUp = (variable: VariableName) => string | undefined;

export interface ConfigProviders {
  readonly providers: readonly string[];
  readonly lookUp: LookUp;
}

export interface ResolvedVariables {
  readonly config: Config;
  /** The value of each variable, by its text. */
  readonly variables: ReadonlyMap<string, string>;
  /** Settings with a variable that has no value. */
  readonly problems: ReadonlyMap<string, string>;
}

/**
 * Only a plain word before the colon is a provider, so that ${topic} stays as it is. So does a template with
 * quotes or spaces, such as ${offset.at?string['HH:mm']}.
 */
const variablePattern = /\$\{([A-Za-z][\w-]{0,255}):([^}'"\s]{0,1024})\}/g;

export function hasVariables(text: string): boolean {
  return text.search(variablePattern) >= 0;
}

export const withoutVariables = (text: string): string => text.replace(variablePattern, "");

function nameOf(provider: string, reference: string): VariableName {
  const colon = reference.lastIndexOf(":");
  return { provider, path: reference.slice(0, Math.max(0, colon)), key: reference.slice(colon + 1) };
}

export function variablesIn(text: string): VariableName[] {
  return [...text.matchAll(variablePattern)].map((found) => nameOf(found[1]!, found[2]!));
}

/** Whether the text is one variable and nothing else. */
export function isVariable(text: string): boolean {
  return text.match(variablePattern)?.[0] === text;
}

function lookUpValue({ providers, lookUp }: ConfigProviders, provider: string, reference: string): string {
  if (!providers.includes(provider)) {
    const known = `the worker has ${providers.join(", ")}, and its setting config.providers adds others`;
    throw new Error(`there is no config provider ${provider}; ${known}`);
  }
  const { path, key } = nameOf(provider, reference);
  const value = lookUp({ provider, path, key });
  if (value === undefined) throw new Error(`${path || "the environment"} has no ${key}`);
  return value;
}

export function resolveVariables(raw: Config, providers: ConfigProviders): ResolvedVariables {
  const variables = new Map<string, string>();
  const problems = new Map<string, string>();
  const resolve = (name: string, text: string): string =>
    text.replace(variablePattern, (variable, provider: string, reference: string) => {
      try {
        const value = variables.get(variable) ?? lookUpValue(providers, provider, reference);
        variables.set(variable, value);
        return value;
      } catch (error) {
        problems.set(name, `${name}: ${variable} has no value: ${(error as Error).message}`);
        return variable;
      }
    });
  const entries = Object.entries(raw).map(([name, text]) => [name, resolve(name, text)]);
  return { config: Object.fromEntries(entries), variables, problems };
}
