// core: collects the settings of one node from all sources. In order of precedence: overrides, the
// environment, the properties file, the defaults. Unknown names and values of the wrong type cause a
// ConfigError. node-config.ts derives the configuration from them.

import { FormatError } from "../../base/formats/format-error.ts";
import { type Property, parseProperties as propertiesIn } from "../../base/formats/properties.ts";
import { editDistance, nearestName } from "../../base/nearest-name.ts";
import { authorizerSettings } from "./authorizer-settings.ts";
import { brokerSettings } from "./broker-settings.ts";
import { groupSettings } from "./group-settings.ts";
import { kafkaSettings, securityPlugins, withoutEffectHere } from "./kafka-settings.ts";
import { bootstrapUserSettings, httpSettings, loginSettings } from "./login-settings.ts";
import { quotaSettings } from "./quota-settings.ts";
import { schemaSettings } from "./schema-settings.ts";
import { type ConfigDefinition, ConfigError, plainText } from "./setting-types.ts";
import { shareNumberSettings, shareSettings } from "./share-settings.ts";
import { tieringSettings } from "./tiering-settings.ts";
import { tlsSettings } from "./tls-settings.ts";
import { topicDefaultSettings } from "./topic-settings.ts";
import { transactionSettings } from "./transaction-settings.ts";
import { fillVariables } from "./variables.ts";

const tables = [
  brokerSettings,
  httpSettings,
  schemaSettings,
  topicDefaultSettings,
  tieringSettings,
  groupSettings,
  shareSettings,
  transactionSettings,
  loginSettings,
  tlsSettings,
  authorizerSettings,
  bootstrapUserSettings,
  quotaSettings,
  kafkaSettings,
] as const;

type AnySetting = (typeof tables)[number][number];
export type SettingName = AnySetting["name"];
type ValueOf<Name extends SettingName> =
  Extract<AnySetting, { name: Name }> extends ConfigDefinition<infer T> ? T : never;

export const allSettings: readonly ConfigDefinition[] = [...tables.flat(), ...shareNumberSettings];
const byName: ReadonlyMap<string, ConfigDefinition> = new Map(allSettings.map((one) => [one.name, one]));
/** The names of all settings. */
export const knownSettings: readonly string[] = [...byName.keys()];

type SettingSource = "default" | "file" | "environment" | "override";

interface SettingEntry {
  readonly definition: ConfigDefinition;
  /** Null: it is not set and has no default. */
  readonly text: string | null;
  readonly source: SettingSource;
}

export interface ConfigSources {
  /** The node has joined a cluster before, so its metadata log names the voters if no setting does. */
  readonly isMember?: boolean | undefined;
  /** A properties file, with its name for error messages. */
  readonly file?: { readonly name: string; readonly text: string } | undefined;
  /** The environment of the process. Only KAFKA_ variables that are names of settings are used. */
  readonly environment?: Readonly<Record<string, string | undefined>> | undefined;
  /** Each is name=value, as for --set. */
  readonly overrides?: readonly string[] | undefined;
  /** For ${env:...}. Default: `environment`. */
  readonly variables?: Readonly<Record<string, string | undefined>> | undefined;
  /** Reads the files that settings name: a JAAS file, or that of a ${file:...} variable. */
  readonly readFile?: ((path: string) => string) | undefined;
}

/** The settings as they apply to one listener, or to one of its SASL mechanisms. */
export interface ListenerValues {
  /** Null when it is not set and has no default. */
  get<Name extends SettingName>(name: Name): ValueOf<Name> | null;
  /** For settings that have a default. */
  need<Name extends SettingName>(name: Name): ValueOf<Name>;
  isSet(name: SettingName): boolean;
  /** The name under which the value was set, with its prefix if it has one. For messages. */
  nameOf(name: SettingName): string;
}

/** A setting as it was written. */
interface GivenSetting {
  readonly name: string;
  readonly text: string;
  readonly source: SettingSource;
  /** Where it was written, for messages. */
  readonly origin: string;
}

export class ConfigValues {
  readonly #readFile: ConfigSources["readFile"];
  readonly #entries = new Map<string, SettingEntry>();
  /** Suspicious settings that are not errors. To be logged once. */
  readonly warnings: string[] = [];
  /** The names that were given but are not settings of Ottla. */
  readonly ignored: { readonly name: string; readonly origin: string }[] = [];

  constructor(sources: ConfigSources) {
    for (const definition of allSettings) {
      this.#entries.set(definition.name, { definition, text: definition.defaultText, source: "default" });
    }
    const { file, environment = {}, variables = environment, overrides = [] } = sources;
    this.#readFile = sources.readFile;
    const given = [...inFile(file), ...this.#inEnvironment(environment), ...overrides.map(inOverride)];
    const classes = new Map<string, string>();
    for (const { name, text } of given) {
      const provider = /^config\.providers\.([\w-]+)\.class$/.exec(name)?.[1];
      if (provider !== undefined) classes.set(provider, text.trim());
    }
    for (const one of given) {
      const readFile = (path: string): string => this.readFile(path, one.name);
      this.#set(one, (text) => fillVariables(text, { classes, environment: variables, readFile }));
    }
    for (const entry of this.#entries.values()) this.#warnIfIdle(entry);
  }

  entry(name: string): SettingEntry | null {
    return this.#entries.get(name) ?? null;
  }

  entries(): IterableIterator<SettingEntry> {
    return this.#entries.values();
  }

  /** Null when it is not set and has no default. */
  get<Name extends SettingName>(name: Name): ValueOf<Name> | null {
    const { definition, text } = this.#entries.get(name)!;
    return text === null ? null : (definition.type.parse(name, text) as ValueOf<Name>);
  }

  /** For settings that have a default. */
  need<Name extends SettingName>(name: Name): ValueOf<Name> {
    const value = this.get(name);
    if (value === null) throw new ConfigError(`${name} is not set, and has no default; set it`);
    return value;
  }

  isSet(name: SettingName): boolean {
    return this.#entries.get(name)!.source !== "default";
  }

  /** The most specific value wins: the mechanism's, the listener's, the node's. */
  ofListener(listener: string, mechanism?: string): ListenerValues {
    const scopes = mechanism === undefined ? [listener] : [`${listener}.${mechanism}`, listener];
    const prefixes = scopes.flatMap(listenerPrefixes);
    const nameOf = (name: SettingName): string =>
      prefixes.map((prefix) => prefix + name).find((full) => this.#entries.has(full)) ?? name;
    return {
      get: (name) => this.get(nameOf(name) as typeof name),
      need: (name) => this.need(nameOf(name) as typeof name),
      isSet: (name) => this.isSet(nameOf(name) as typeof name),
      nameOf,
    };
  }

  /** Reads a file that `setting` names. Throws ConfigError. */
  readFile(path: string, setting: string): string {
    try {
      if (this.#readFile === undefined) throw new Error("this node does not read settings from files");
      return this.#readFile(path);
    } catch (error) {
      throw new ConfigError(`${setting}: ${path} cannot be read: ${(error as Error).message}`);
    }
  }

  #inEnvironment(environment: Readonly<Record<string, string | undefined>>): GivenSetting[] {
    const source = "environment";
    const given: GivenSetting[] = [];
    const jaasFile = jaasFileIn(environment.KAFKA_OPTS);
    if (jaasFile !== null)
      given.push({ name: "ottla.sasl.jaas.file", text: jaasFile, source, origin: "KAFKA_OPTS" });
    for (const [variable, text] of Object.entries(environment)) {
      if (!variable.startsWith("KAFKA_") || text === undefined) continue;
      const name = byEnvironment.get(variable)?.name ?? settingName(variable);
      if (isRead(name)) given.push({ name, text, source, origin: variable });
      else this.#ignoreVariable(variable, name);
    }
    return given;
  }

  // Scripts and clients have KAFKA_ variables of their own, so only names with one wrong letter cause a
  // warning.
  #ignoreVariable(variable: string, name: string): void {
    this.ignored.push({ name, origin: variable });
    const meant = [...byEnvironment.keys()].find((known) => editDistance(known, variable) <= 1);
    if (meant !== undefined)
      this.warnings.push(`${variable} is not a setting and was ignored; did you mean ${meant}?`);
  }

  #set({ name, text, source, origin }: GivenSetting, fill: (text: string) => string): void {
    if (isProviderSetting(name)) return;
    if (securityPlugins.includes(name) && text.trim() !== "")
      throw new ConfigError(`${origin}: ${name}: Ottla cannot load Java classes; remove the setting`);
    const definition = definitionOf(name);
    if (definition === null) {
      const ignored = withoutEffectHere(name);
      if (ignored !== null) {
        this.warnings.push(`${origin}: ${ignored}`);
        this.ignored.push({ name, origin });
        return;
      }
      // It may be a line of a private key, so it is not quoted.
      if (/^(?=.*[A-Z])[A-Za-z0-9+/]{16,}$/.test(name))
        throw new ConfigError(
          `${origin}: not a setting; to continue a value, end each line with a backslash`,
        );
      const nearest = nearestName(name, knownSettings);
      const hint =
        nearest === null ? "docs/reference/config.md lists all settings" : `the nearest one is ${nearest}`;
      throw new ConfigError(`${origin}: "${name}" is not a setting; ${hint}`);
    }
    try {
      // An empty value removes a setting that has no default.
      const plain = plainText(definition.type, fill(text));
      const value = plain === "" && definition.defaultText === null ? null : plain;
      if (value !== null) definition.type.parse(name, value);
      this.#entries.set(definition.name, { definition, text: value, source });
    } catch (error) {
      throw error instanceof ConfigError ? new ConfigError(`${origin}: ${error.message}`) : error;
    }
  }

  #warnIfIdle({ definition, text, source }: SettingEntry): void {
    if (definition.effect || source === "default" || text === definition.defaultText) return;
    const shown = definition.sensitive ? "" : `=${text}`;
    this.warnings.push(`${definition.name}${shown} has no effect: ${definition.doc}`);
  }
}

function inFile(file: ConfigSources["file"]): GivenSetting[] {
  return parseProperties(file?.text ?? "").map(({ name, value: text, line }) => ({
    name,
    text,
    source: "file",
    origin: `${file!.name} line ${line}`,
  }));
}

function inOverride(override: string): GivenSetting {
  const at = override.indexOf("=");
  if (at <= 0) throw new ConfigError(`--set ${override}: expected name=value`);
  const name = override.slice(0, at).trim();
  return { name, text: override.slice(at + 1).trim(), source: "override", origin: "--set" };
}

/** These declare the names in variables such as ${file:...}. The built-in names need no declaration. */
function isProviderSetting(name: string): boolean {
  return /^config\.providers(\.[\w-]+\.class)?$/.test(name);
}

/** Whether a setting of this name does anything, if only to stop the start. */
export function isRead(name: string): boolean {
  return definitionOf(name) !== null || isProviderSetting(name) || securityPlugins.includes(name);
}

/** The file in -Djava.security.auth.login.config=FILE, among options for a JVM. */
export function jaasFileIn(options: string | undefined): string | null {
  const pattern = /-Djava\.security\.auth\.login\.config==?(?:"([^"]+)"|'([^']+)'|([^\s"']+))/g;
  const found = [...(options ?? "").matchAll(pattern)].at(-1);
  return found === undefined ? null : (found[1] ?? found[2] ?? found[3]!).replace(/^file:(\/\/)?/, "");
}

/** Also finds settings with a listener's prefix. Null: Ottla has no such setting. */
function definitionOf(name: string): ConfigDefinition | null {
  return byName.get(name) ?? prefixedSetting(name);
}

function prefixedSetting(name: string): ConfigDefinition | null {
  const lower = name.toLowerCase();
  if (!lower.startsWith("listener.name.")) return null;
  const rest = lower.slice("listener.name.".length);
  const base = allSettings.find((one) => one.per !== "node" && rest.endsWith(`.${one.name}`));
  return base === undefined ? null : { ...base, name: lower };
}

/**
 * The prefixes of the settings of a listener, or of "LISTENER.MECHANISM". Variables are often written with
 * one underscore where the name has an underscore or a dash, which reads as a dot. Ignoring such a security
 * setting would be unsafe, so these spellings count too.
 */
export function listenerPrefixes(scope: string): string[] {
  const [listener, mechanism] = scope.toLowerCase().split(".") as [string, string?];
  const spellings = (text: string): string[] => [...new Set([text, text.replaceAll(/[_-]/g, ".")])];
  const endings = mechanism === undefined ? [""] : spellings(mechanism).map((one) => `${one}.`);
  return spellings(listener).flatMap((one) => endings.map((ending) => `listener.name.${one}.${ending}`));
}

/** In a variable, `_` stands for a dot, `__` for an underscore and `___` for a dash. */
export function environmentName(setting: string): string {
  return `KAFKA_${setting.toUpperCase().replaceAll("_", "__").replaceAll("-", "___").replaceAll(".", "_")}`;
}

/** The reverse of `environmentName`. */
export function settingName(variable: string): string {
  const marks = [".", "_", "-"];
  return variable
    .replace(/^KAFKA_/, "")
    .toLowerCase()
    .replaceAll(/_{1,3}/g, (run) => marks[run.length - 1]!);
}

const byEnvironment: ReadonlyMap<string, ConfigDefinition> = new Map(
  allSettings.map((one) => [environmentName(one.name), one]),
);

/** The properties of a broker's configuration file, in file order. Throws ConfigError. */
export function parseProperties(text: string): Property[] {
  try {
    return propertiesIn(text, { isLenient: true });
  } catch (error) {
    throw error instanceof FormatError ? new ConfigError(error.message) : error;
  }
}
