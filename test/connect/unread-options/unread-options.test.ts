// test: every declared option is read by code, or is declared as `ignored` or `unsupported`.
import { beforeAll, expect, it } from "vitest";
import { frameworkTable } from "../../../connect/config/framework-options.ts";
import { deniedOptions } from "../../../connect/config/provider-settings.ts";
import { workerOptions } from "../../../connect/config/worker-settings.ts";
import { knownConnectors } from "../../../connect/connectors/known-connectors.ts";
import { converterClasses, findConverter } from "../../../connect/data/converters.ts";
import type { OptionTable } from "../../../connect/options.ts";
import { predicates, transforms } from "../../../connect/transforms/known-transforms.ts";
import { findOptionOwners, type OptionOwner } from "./find-unread.ts";

/** These identify the connector and select the other tables, so they are read before any table is parsed. */
const selectors = [
  "name",
  "connector.class",
  "key.converter",
  "value.converter",
  "header.converter",
  "transforms",
  "predicates",
];

/** A source may declare these to give them a default or to require them. The framework applies them. */
const ofEverySource = ["topic", "poll.interval.ms"];

/** The client's parser gets these as raw properties, and refuses those that it does not know. */
const ofClient = /^(security\.protocol|(listeners\.https\.)?ssl\.\*|sasl\.\*|enable\.ssl\..*)$/;

function isExempt({ place, callee }: OptionOwner, name: string): boolean {
  if (/(worker|rest)-settings\.ts/.test(place) && ofClient.test(name)) return true;
  // The worker only lists these. `readDenied` reads them, and is checked itself.
  if (place.endsWith("readWorkerSettings") && name in deniedOptions) return true;
  if (callee === "source") return ofEverySource.includes(name);
  return place.includes("framework-settings.ts") && selectors.includes(name);
}

let owners: OptionOwner[];
let planted: OptionOwner[];

beforeAll(() => {
  const all = findOptionOwners();
  planted = all.filter(({ place }) => place.includes("planted.ts"));
  owners = all.filter((owner) => !planted.includes(owner));
});

it("no option of a connector, transform, converter, the framework or the worker is left unread", () => {
  const unread = owners.flatMap((owner) =>
    owner.unread.filter((name) => !isExempt(owner, name)).map((name) => `${owner.place}: ${name}`),
  );
  expect(unread).toEqual([]);
});

it("finds the planted options", () => {
  expect(planted.map(({ place, unread }) => [place.split(" ")[1], unread.toSorted()])).toEqual([
    ["reading", []],
    ["forgetting", ["in.message", "same.name", "shared.key", "topic"]],
    ["readSettings", ["only.copied"]],
  ]);
});

it("sees every option that a worker offers", () => {
  const implemented = (table: OptionTable): string[] =>
    Object.keys(table).filter((name) => table[name]!.unimplemented === undefined);
  const plugins: [string, OptionTable][] = [
    ...knownConnectors.all.map(({ name, connector }): [string, OptionTable] => [name, connector.options]),
    ...[...transforms, ...predicates].map(([name, { options }]): [string, OptionTable] => [name, options]),
    ...converterClasses.map((name): [string, OptionTable] => [name, findConverter(name, "").options]),
  ];
  // A table that is annotated as OptionTable, or built at run time, hides its options from the checker.
  const unseen = plugins.flatMap(([name, table]) => {
    const missed = owners.map(({ options }) => implemented(table).filter((key) => !options.includes(key)));
    return missed.sort((a, b) => a.length - b.length)[0]!.map((key) => `${name}: ${key}`);
  });
  expect(unseen).toEqual([]);
  const ofFramework = owners.filter(({ place }) => place.startsWith("connect/config/"));
  expect(ofFramework.flatMap(({ options }) => options)).toEqual(
    expect.arrayContaining(
      [workerOptions, frameworkTable("source"), frameworkTable("sink")].flatMap(implemented),
    ),
  );
});
