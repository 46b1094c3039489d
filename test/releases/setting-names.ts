// test: lists what configurations can refer to: the settings of brokers, topics and Connect workers, and the
// classes and options of connectors, transforms and predicates.
import { frameworkTable } from "../../connect/config/framework-options.ts";
import { readProviders } from "../../connect/config/provider-settings.ts";
import { workerOptions } from "../../connect/config/worker-settings.ts";
import { knownConnectors } from "../../connect/connectors/known-connectors.ts";
import { declaredName, type OptionTable, readOptions } from "../../connect/options.ts";
import { predicates, transforms } from "../../connect/transforms/known-transforms.ts";
import { topicSettings } from "../../services/config/topic-settings.ts";
import { allSettings } from "../../services/config/values.ts";
import { missingNames, type Names } from "./public-names.ts";

const brokerTables = { allSettings, topicSettings };
const connectTables = { workerOptions, frameworkTable, knownConnectors, transforms, predicates };

export type BrokerTables = typeof brokerTables;
export type ConnectTables = typeof connectTables;

export function brokerSettingNames(tables: BrokerTables = brokerTables): Names {
  return new Map([
    ...tables.allSettings.map(({ name }): [string, string[]] => [`broker ${name}`, []]),
    ...[...tables.topicSettings.keys()].map((name): [string, string[]] => [`topic ${name}`, []]),
  ]);
}

/** Each option that a configuration may set, and `option=value` for the values that it lists. */
function optionWords(options: OptionTable): string[] {
  const words = Object.entries(options).flatMap(([name, { choices, unimplemented }]) => {
    const values = [...choices, ...(unimplemented?.harmless ?? [])].filter((value) =>
      /^[^\s"]+$/.test(value),
    );
    const isRefused = unimplemented?.isRefused === true && values.length === 0;
    return isRefused ? [] : [name, ...values.map((value) => `${name}=${value}`)];
  });
  return words.sort();
}

function optionTables(tables: ConnectTables): Map<string, OptionTable> {
  const found = new Map<string, OptionTable>([["worker", tables.workerOptions]]);
  for (const kind of ["source", "sink"] as const) found.set(`any ${kind}`, tables.frameworkTable(kind));
  for (const { name, connector } of tables.knownConnectors.all)
    found.set(`connector ${name}`, connector.options);
  for (const [name, { options }] of tables.transforms) found.set(`transform ${name}`, options);
  for (const [name, { options }] of tables.predicates) found.set(`predicate ${name}`, options);
  return found;
}

export function connectSettingNames(tables: ConnectTables = connectTables): Names {
  const names: Names = new Map(
    [...optionTables(tables)].map(([name, options]) => [name, optionWords(options)]),
  );
  for (const { name, className, aliases } of tables.knownConnectors.all)
    names.get(`connector ${name}`)!.unshift(...[className, ...aliases].map((one) => `class:${one}`));
  return names;
}

/** An option may have moved to a more general table, and may accept values that it no longer lists. */
function isAccepted(owner: string, word: string): boolean {
  const [key, value] = word.split("=") as [string, string?];
  if (owner === "worker" && key.startsWith("config.providers.")) {
    const { problems, warnings } = readProviders({ [key]: value ?? "" });
    return problems.size + warnings.size === 0;
  }
  const kind = knownConnectors.all.find(({ name }) => owner === `connector ${name}`)?.connector.kind;
  const options = { ...(kind && frameworkTable(kind)), ...optionTables(connectTables).get(owner) };
  const declared = declaredName(options, key);
  if (declared === null) return false;
  if (value === undefined) return options[declared]!.unimplemented?.isRefused !== true;
  return !readOptions(options, { [key]: value }).problems.has(key);
}

/** What `recorded`, a settings.txt, has and this tree does not accept. */
export function missingSettings(recorded: string): string[] {
  const names = new Map([...brokerSettingNames(), ...connectSettingNames()]);
  return missingNames(recorded, names).filter((missing) => {
    const [owner, word] = missing.split(": ") as [string, string?];
    return word === undefined || !isAccepted(owner, word);
  });
}
