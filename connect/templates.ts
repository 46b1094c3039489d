// core: templates for repeated pipelines. A template is a configuration with parameters, and each use of it
// becomes one or more connectors. The commands expand them, so they also work with Kafka Connect.
import { type NewConnector, readConfigObject, readInitialState } from "./config/properties.ts";
import { isObject } from "./data/schema.ts";
import { ConfigError } from "./errors.ts";
import type { Config } from "./options.ts";

/**
 * `{ "template": name, "parameters": { "table": {}, "rows": { "default": "10000" } }, "config": { ... } }`
 */
export interface Template {
  readonly name: string;
  /** Default values by name. Null marks a required parameter. */
  readonly parameters: ReadonlyMap<string, string | null>;
  readonly config: Config;
}

export function isTemplate(json: unknown): boolean {
  return isObject(json) && typeof json.template === "string" && isObject(json.parameters);
}

/** Throws ConfigError. */
export function readTemplate(json: unknown): Template {
  const { template, parameters, config, initial_state: state } = json as Readonly<Record<string, unknown>>;
  const entries = Object.entries(parameters as object).map(([name, value]): [string, string | null] => {
    const fallback = isObject(value) ? value.default : value;
    return [name, fallback === undefined || fallback === null ? null : String(fallback)];
  });
  const settings = {
    ...readConfigObject(config),
    ...(state !== undefined && { initial_state: String(state) }),
  };
  return { name: String(template), parameters: new Map(entries), config: settings };
}

/** `{ "use": template, "name": "lake-{{table}}", "for": { "table": ["orders", "users"] }, "rows": 500 }` */
export function isTemplateUse(json: unknown): boolean {
  return isObject(json) && typeof json.use === "string";
}

function fill(text: string, values: ReadonlyMap<string, string>, template: string): string {
  return text.replace(/\{\{\s*([\w.-]+)\s*\}\}/g, (all, name: string) => {
    const value = values.get(name);
    if (value !== undefined) return value;
    const known = [...values.keys()].join(", ");
    throw new ConfigError(`template ${template}: ${all} is not a parameter; choose from ${known}`);
  });
}

function combinations(lists: readonly (readonly [string, readonly string[]])[]): Map<string, string>[] {
  return lists.reduce<Map<string, string>[]>(
    (before, [name, values]) =>
      before.flatMap((one) => values.map((value) => new Map([...one, [name, value]]))),
    [new Map()],
  );
}

/** One connector for each combination of the values in `for`. Throws ConfigError. */
export function expandTemplate(json: unknown, templates: ReadonlyMap<string, Template>): NewConnector[] {
  const fields = json as Readonly<Record<string, unknown>>;
  const { use, name, for: lists = {}, initial_state: state, ...given } = fields;
  const template = templates.get(String(use));
  if (template === undefined) {
    const known = [...templates.keys()].join(", ") || "none";
    throw new ConfigError(`there is no template ${use} in these files; choose from ${known}`);
  }
  if (!isObject(lists)) throw new ConfigError(`template ${use}: "for" should map parameters to lists`);
  const unknown = [...Object.keys(given), ...Object.keys(lists)].find((key) => !template.parameters.has(key));
  if (unknown !== undefined) {
    const known = [...template.parameters.keys()].join(", ");
    throw new ConfigError(`template ${use} has no parameter ${unknown}; it has ${known}`);
  }
  const fixed = readConfigObject(given);
  const each = Object.entries(lists).map(([key, values]): [string, string[]] => {
    if (!Array.isArray(values)) throw new ConfigError(`template ${use}: "for" needs a list for ${key}`);
    return [key, values.map(String)];
  });
  return combinations(each).map((chosen) => {
    const values = new Map<string, string>();
    for (const [key, fallback] of template.parameters) {
      const value = chosen.get(key) ?? fixed[key] ?? fallback;
      if (value === null) throw new ConfigError(`template ${use} needs the parameter ${key}`);
      values.set(key, value);
    }
    const pattern = String(name ?? `${use}-${[...chosen.values()].join("-")}`);
    const ownName = fill(pattern, values, template.name).trim();
    const { initial_state: templateState, ...config } = Object.fromEntries(
      Object.entries(template.config).map(([key, text]) => [key, fill(text, values, template.name)]),
    );
    const initialState = readInitialState(state ?? templateState);
    return { name: ownName, config: { ...config, name: ownName }, initialState };
  });
}
