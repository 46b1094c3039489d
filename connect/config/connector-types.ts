// core: the connectors that a worker has loaded, and the names by which configurations refer to them.
import { nearestName } from "../../base/nearest-name.ts";
import type { Connector } from "../connector.ts";
import { ConfigError } from "../errors.ts";
import type { Config } from "../options.ts";

export interface ConnectorType {
  readonly name: string;
  /** The name in the REST API. For a built-in connector, the Java class whose options it accepts. */
  readonly className: string;
  /** Other Java classes whose options it accepts. */
  readonly aliases: readonly string[];
  readonly version: string;
  readonly connector: Connector;
  /** For a user's connector, the paths by which `connector.class` can name it. */
  readonly paths?: readonly string[];
  /** If several classes have the same simple name, a configuration with this option means this one. */
  readonly typicalOption?: string;
  /** Default values of options that apply only if `connector.class` names this Java class. */
  readonly classDefaults?: Readonly<Record<string, Config>>;
}

const simpleName = (name: string): string => name.slice(name.lastIndexOf(".") + 1);
const shortName = (name: string): string => simpleName(name).replace(/Connector$/, "");
const abbreviates = (given: string, name: string): boolean =>
  simpleName(name) === given || shortName(name) === given;
const classesOf = ({ name, className, aliases }: ConnectorType): string[] => [name, className, ...aliases];

/** Adds the defaults of the Java class that the configuration names. */
export function withClassDefaults(type: ConnectorType, config: Config): Config {
  const given = config["connector.class"]?.trim() ?? "";
  const classes = classesOf(type);
  const meant = classes.includes(given) ? given : classes.find((name) => abbreviates(given, name));
  return { ...type.classDefaults?.[meant ?? given], ...config };
}

export class ConnectorTypes {
  readonly all: readonly ConnectorType[];

  constructor(types: readonly ConnectorType[]) {
    this.all = types;
  }

  /** The added types take precedence. */
  with(types: readonly ConnectorType[]): ConnectorTypes {
    return new ConnectorTypes([...types, ...this.all]);
  }

  /**
   * `config` decides between classes with the same simple name. A path only selects among the loaded modules:
   * a configuration can never make the worker import one.
   */
  find(name: string, config: Config = {}): ConnectorType | null {
    const given = name.trim();
    const exact = this.all.find((type) => classesOf(type).includes(given));
    if (exact !== undefined) return exact;
    const byPath = this.all.filter(({ paths }) => paths?.includes(given));
    if (byPath.length > 0) return byPath.length === 1 ? byPath[0]! : null;
    const similar = this.all.filter((type) => classesOf(type).some((item) => abbreviates(given, item)));
    const typical = similar.find(({ typicalOption = "" }) => typicalOption in config);
    return typical ?? similar[0] ?? null;
  }

  of(config: Config): ConnectorType | null {
    return this.find(config["connector.class"] ?? "", config);
  }

  /** Throws ConfigError, which starts with Kafka's message. */
  need(config: Config): ConnectorType {
    const given = config["connector.class"]?.trim() ?? "";
    if (given === "") throw new ConfigError("Connector config contains no connector type", "connector.class");
    const found = this.find(given, config);
    if (found !== null) return found;
    const names = this.all.map(({ name }) => name);
    const start = `Failed to find any class that implements Connector and which name matches ${given}`;
    const known = `available connectors are: ${names.join(", ")}`;
    throw new ConfigError(`${start}, ${known}. ${this.#adviceFor(given, names)}`, "connector.class");
  }

  #adviceFor(given: string, names: readonly string[]): string {
    const load = "To add a connector of your own, start the worker with --connectors MODULE.";
    if (!given.includes("/")) {
      const near = nearestName(shortName(given).slice(0, 100).toLowerCase(), names);
      return near === null ? load : `Did you mean ${near}? ${load}`;
    }
    const paths = this.all.flatMap(({ paths = [] }) => paths.slice(0, 1));
    const loaded = paths.length === 0 ? "" : ` It has loaded ${paths.join(", ")}.`;
    return `A worker loads modules only when it starts.${loaded} ${load}`;
  }
}
