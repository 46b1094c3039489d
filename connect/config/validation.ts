// core: describes options, and the problems and warnings of a configuration, in the format of Kafka Connect's
// REST API.
import { type Config, declaredName, type Findings, type Option, type OptionTable, text } from "../options.ts";
import type { ConnectorType } from "./connector-types.ts";
import { frameworkTable, type Layout } from "./framework-options.ts";
import type { StepsContext } from "./record-steps.ts";
import { allOptions, listedSteps } from "./resolve-connector.ts";
import { redactorFor, shownValue } from "./secrets.ts";

export interface OptionDefinition {
  readonly name: string;
  readonly type: string;
  readonly required: boolean;
  readonly default_value: string | null;
  readonly importance: string;
  readonly documentation: string;
  readonly group: string | null;
  readonly order_in_group: number;
  readonly width: string;
  readonly display_name: string;
  readonly dependents: readonly string[];
}

export interface ConfigValue {
  readonly definition: OptionDefinition | null;
  readonly value: {
    readonly name: string;
    readonly value: string | null;
    readonly recommended_values: readonly string[];
    readonly errors: readonly string[];
    /** Kafka Connect has no such field, so it is left out when there are none. */
    readonly warnings?: readonly string[];
    readonly visible: boolean;
  };
}

export interface ValidationResponse {
  readonly name: string;
  readonly error_count: number;
  readonly groups: readonly string[];
  readonly configs: readonly ConfigValue[];
}

interface Entry {
  readonly definition: OptionDefinition;
  readonly choices: readonly string[];
}

function entryOf(name: string, option: Option, layout: Layout | null = null, order = -1): Entry {
  const isClass = layout !== null && /\.converter$|^(transforms|predicates)\.[^.]+\.type$/.test(name);
  const definition = {
    name,
    type: isClass ? "CLASS" : option.type,
    required: option.isRequired,
    default_value: option.defaultText,
    importance: option.importance,
    documentation: option.help,
    group: layout?.group ?? null,
    order_in_group: order,
    width: layout?.width ?? "NONE",
    display_name: layout?.title ?? name,
    dependents: [],
  };
  return { definition, choices: option.choices };
}

/**
 * The options that a form should offer. Families and unimplemented options appear only under the keys that
 * `config` sets.
 */
function offered(table: OptionTable, config: Config, prefix = ""): [string, Option][] {
  const keys = Object.keys(config).filter((key) => key.startsWith(prefix));
  return Object.entries(table).flatMap(([name, option]): [string, Option][] => {
    if (!name.includes("*") && option.unimplemented === undefined) return [[prefix + name, option]];
    const set = keys.filter((key) => declaredName(table, key.slice(prefix.length)) === name);
    return set.map((key) => [key, option]);
  });
}

/** The options of one connector, transform or predicate. */
export function definitionsOf(table: OptionTable): OptionDefinition[] {
  return offered(table, {}).map(([name, option]) => entryOf(name, option).definition);
}

function frameworkEntries(kind: "source" | "sink"): Entry[] {
  const counts = new Map<string, number>();
  return Object.entries(frameworkTable(kind)).map(([name, option]) => {
    const { layout } = option;
    const order = (counts.get(layout.group) ?? 0) + 1;
    counts.set(layout.group, order);
    return entryOf(name, option, layout, order);
  });
}

const stepType = text("Class of the transform or predicate.");
const undeclared = text("The connector does not declare this option.", null, { importance: "LOW" });

function stepEntries(config: Config, worker: StepsContext): Entry[] {
  return listedSteps(config, worker).flatMap(({ kind, name, options }) => {
    const title = kind === "transforms" ? "Transforms" : "Predicates";
    const layout: Layout = { group: `${title}: ${name}`, width: "LONG", title: name };
    const all = offered({ type: stepType, ...options }, config, `${kind}.${name}.`);
    return all.map(([key, option], order) => entryOf(key, option, layout, order));
  });
}

/** `config` is as the user wrote it. Only problems count towards `error_count`. */
export function validationResponse(
  type: ConnectorType,
  config: Config,
  worker: StepsContext,
  { problems, warnings }: Findings,
): ValidationResponse {
  const { kind, options } = type.connector;
  const framework = frameworkEntries(kind);
  const steps = stepEntries(config, worker);
  const known = [
    ...framework.filter(({ definition }) => !(definition.name in options)),
    ...steps,
    ...offered(options, config).map(([name, option]) => entryOf(name, option)),
  ];
  const names = new Set(known.map(({ definition }) => definition.name));
  const others = [...new Set([...problems.keys(), ...warnings.keys()])].filter((name) => !names.has(name));
  const table = allOptions(type, config, worker);
  const redact = redactorFor(config, table);
  const describe = ({ definition, choices }: Entry): ConfigValue => {
    const { name } = definition;
    const value = {
      name,
      value: Object.hasOwn(config, name)
        ? shownValue(table, name, config[name]!, redact)
        : definition.default_value,
      recommended_values: choices,
      errors: problems.has(name) ? [problems.get(name)!] : [],
      ...(warnings.has(name) && { warnings: [warnings.get(name)!] }),
      visible: true,
    };
    return { definition, value };
  };
  return {
    name: config["connector.class"] ?? type.className,
    error_count: problems.size,
    groups: [...new Set([...framework, ...steps].map(({ definition }) => definition.group!))],
    configs: [...known, ...others.map((name) => entryOf(name, undeclared))].map(describe),
  };
}

/** All problems in one message, for a request that is refused. */
export function problemText(problems: ReadonlyMap<string, string>): string {
  const lines = [...problems.values()].map((problem) => `\n${problem}`).join("");
  const start = `Connector configuration is invalid and contains the following ${problems.size} error(s):`;
  const place = "`/connector-plugins/{connectorType}/config/validate`";
  return `${start}${lines}\nYou can also find the above list of errors at the endpoint ${place}`;
}
