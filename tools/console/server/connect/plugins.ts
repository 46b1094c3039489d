// The worker's plugins and their options, which show the console what is secret.
import type { OptionTypes } from "../../../../connect/config/masking.ts";
import type { Config } from "../../../../connect/options.ts";
import type { BuiltIns } from "../options.ts";
import { Source, Sources } from "../source.ts";
import { fieldsOf, itemsOf, pathOf, textOf, type Worker } from "./worker.ts";

export interface Plugin {
  readonly className: string;
  /** See `Plugins.naming`. */
  readonly name: string;
  /** "source" or "sink". */
  readonly type: string;
}

export interface PluginOption {
  readonly name: string;
  readonly type: string;
  readonly isRequired: boolean;
  readonly isImportant: boolean;
  readonly usual: string | null;
  readonly help: string;
}

const freshMs = 60_000;
const stepsMax = 30;

export class Plugins {
  readonly list: Source<Plugin[]>;
  /** By class. */
  readonly options: Sources<PluginOption[]>;
  readonly #isOttla: Source<boolean>;
  readonly #builtIns: BuiltIns;

  constructor(worker: Worker, builtIns: BuiltIns) {
    this.#builtIns = builtIns;
    this.#isOttla = new Source(
      async () => textOf(fieldsOf(await worker.request("/")).commit)?.startsWith("ottla-") ?? false,
      freshMs,
    );
    this.list = new Source(async () => {
      const all = itemsOf(await worker.request("/connector-plugins")).map(fieldsOf);
      const nameOf = await this.naming();
      const plugins = all.map((one) => ({
        className: textOf(one.class) ?? "",
        name: nameOf({ "connector.class": textOf(one.class) ?? "" }),
        type: textOf(one.type) ?? "",
      }));
      // Kafka Connect lists each installed version.
      return [...new Map(plugins.map((plugin) => [plugin.className, plugin])).values()];
    }, freshMs);
    this.options = new Sources(async (name) => {
      const all = itemsOf(await worker.request(`${pathOf("connector-plugins", name)}/config`));
      return all.map(fieldsOf).map((one) => ({
        name: textOf(one.name) ?? "",
        type: textOf(one.type) ?? "PASSWORD",
        isRequired: one.required === true,
        isImportant: one.importance === "HIGH",
        usual: one.type === "PASSWORD" ? null : textOf(one.default_value),
        help: textOf(one.documentation)?.slice(0, 1_000) ?? "",
      }));
    }, freshMs);
  }

  /**
   * An Ottla worker lists its built-in connectors as the Java classes whose options they accept. This gives
   * them the names that they have in the manual. Any other plugin keeps the name of its class.
   */
  async naming(): Promise<(config: Config) => string> {
    const isOttla = (await this.#isOttla.read().catch(() => null))?.data;
    const known = isOttla ? await this.#builtIns() : null;
    return (config) => known?.of(config)?.name ?? config["connector.class"] ?? "";
  }

  /** Never rejects. The options of a plugin that the worker does not describe are missing, and so hidden. */
  async typesOf(config: Config): Promise<OptionTypes> {
    const steps = Object.entries(config).flatMap(([name, plugin]) => {
      const found = /^((?:transforms|predicates)\.[^.]+)\.type$|^((?:key|value|header)\.converter)$/.exec(
        name,
      );
      return found === null ? [] : [[`${found[1] ?? found[2]}.`, plugin] as const];
    });
    const plugins = [["", config["connector.class"] ?? ""] as const, ...steps.slice(0, stepsMax)];
    const declared = plugins.map(async ([prefix, plugin]) => {
      const { data } = await this.options.read(plugin.trim()).catch(() => ({ data: [] }));
      return data.map(({ name, type }) => [prefix + name, type] as const);
    });
    return new Map((await Promise.all(declared)).flat());
  }
}
