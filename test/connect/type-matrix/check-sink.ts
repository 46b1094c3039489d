// test: runs every flow into a destination. Each cell must arrive unchanged, or be refused by its column's
// name and be listed in refusals/. `UPDATE_REFUSALS=1` rewrites those lists.
import { readFileSync, writeFileSync } from "node:fs";
import { inspect } from "node:util";
import { expect } from "vitest";
import type { Sink } from "../../../connect/connector.ts";
import { knownConnectors } from "../../../connect/connectors/known-connectors.ts";
import { configTexts, requireOptions } from "../../../connect/options.ts";
import type { SinkRecord } from "../../../connect/record.ts";
import { tryOut } from "../../../connect/try-out.ts";
import type { Flow } from "./flows.ts";
import { isUnchanged } from "./meaning.ts";
import type { Found } from "./sample-tables.ts";
import { type Cell, cellText } from "./samples.ts";

export interface Destination {
  readonly connector: string;
  /** The list in refusals/. */
  readonly refusals: string;
  /** Whether the sink takes change events as they are. */
  readonly unwraps?: boolean;
  /** Whether the sink holds records back until one with a later timestamp arrives. */
  readonly collects?: boolean;
  /** Prepares a place for the flow, and returns the connector's options. */
  options(flow: Flow): Record<string, unknown> | Promise<Record<string, unknown>>;
  read(flow: Flow): readonly Found[] | Promise<readonly Found[]>;
}

/** Debezium's format has no room for the leading zeros of a `varbit`, or for the bounds of an array. */
function isKnownChange({ column, value }: Cell, { source }: Flow): boolean {
  const isLossy = column.type === "varbit" ? value.startsWith("0") : value.startsWith("[0:");
  return isLossy && source.name !== "jdbc-source";
}

function problemOf(
  cell: Cell,
  flow: Flow,
  rows: readonly Found[],
  reason: string | undefined,
): string | null {
  const { name } = cell.column;
  if (reason !== undefined) {
    if (rows.length > 0) return "was both refused and written";
    return new RegExp(`\\b${name}\\b`).test(reason) ? null : `was refused without its name: ${reason}`;
  }
  if (rows.length !== 1) return `arrived ${rows.length} times`;
  const { id: _, [name]: found = null, ...others } = rows[0]!;
  const filled = Object.keys(others).find((other) => others[other] !== null);
  if (filled !== undefined) return `changed the null in ${filled}`;
  if (isUnchanged(cell, found) || isKnownChange(cell, flow)) return null;
  return `became ${inspect(found, { breakLength: Infinity, maxStringLength: 80 }).slice(0, 120)}`;
}

/** Names the flows briefly, by leaving out the sources or converters if they are all that carry the cell. */
function flowsText(some: readonly Flow[], all: readonly Flow[]): string {
  const bySource = [...Map.groupBy(some, ({ source }) => source.name)].map(([source, flows]) => {
    const isAll = flows.length === all.filter((flow) => flow.source.name === source).length;
    return {
      source,
      converters: isAll ? "all converters" : flows.map(({ converter }) => converter.name).join(", "),
    };
  });
  const sourceCount = new Set(all.map(({ source }) => source.name)).size;
  return [...Map.groupBy(bySource, ({ converters }) => converters)]
    .map(([converters, same]) =>
      same.length === sourceCount
        ? converters
        : `${converters} from ${same.map(({ source }) => source).join(", ")}`,
    )
    .join("; ");
}

/** Collects the flows in which the same thing happened to a cell. */
class Report {
  readonly #entries = new Map<string, { cell: Cell; flows: Flow[] }>();

  add(cell: Cell, flow: Flow, what = ""): void {
    const key = `${cellText(cell)}${what}`;
    if (!this.#entries.has(key)) this.#entries.set(key, { cell, flows: [] });
    this.#entries.get(key)!.flows.push(flow);
  }

  text(flows: readonly Flow[]): string {
    const lines = [...this.#entries].map(([key, { cell, flows: some }]) => {
      const all = flows.filter(({ cells }) =>
        cells.some((it) => it.id === cell.id && it.database === cell.database),
      );
      return `${key}: ${flowsText(some, all)}\n`;
    });
    return lines.sort().join("");
  }
}

function laterThan(record: SinkRecord): SinkRecord {
  const origin = { ...record.origin, offset: 10_000 };
  return { ...record, ...origin, origin, timestamp: 10_000 };
}

export async function checkSink(flows: readonly Flow[], destination: Destination): Promise<void> {
  const sink = knownConnectors.find(destination.connector)!.connector as Sink;
  const problems = new Report();
  const refusals = new Report();
  for (const flow of flows) {
    const options = await destination.options(flow);
    const parsed = requireOptions(sink.options, configTexts(options));
    const { records, reasons } = flow.recordsFor(sink, parsed, destination.unwraps === true);
    if (destination.collects === true) records.push(laterThan(records[0]!));
    const { rejected } = await tryOut(sink, { options, records }).catch((cause) => {
      throw new Error(`${flow.name} failed: ${cause}`, { cause });
    });
    for (const { record, reason } of rejected) reasons.set(record.offset, reason);
    const idOf = ({ id }: Found): number => Number((id as { text?: string }).text ?? id);
    const rows = Map.groupBy(await destination.read(flow), idOf);
    for (const cell of flow.cells) {
      const problem = problemOf(cell, flow, rows.get(cell.id) ?? [], reasons.get(cell.id));
      if (problem !== null) problems.add(cell, flow, ` ${problem}`);
      else if (reasons.has(cell.id)) refusals.add(cell, flow);
    }
  }
  const file = new URL(`refusals/${destination.refusals}.txt`, import.meta.url);
  if (process.env.UPDATE_REFUSALS === "1") writeFileSync(file, refusals.text(flows));
  expect(problems.text(flows)).toBe("");
  expect(refusals.text(flows)).toBe(readFileSync(file, "utf8"));
}
