// Decides, from the cause of a backfill, how its rows are marked and whether they may be emitted at all.
import type { RepeatReason } from "../../../base/repeated-rows.ts";
import { fullMessage } from "../../errors.ts";
import type { Capture } from "./capture.ts";
import { originAt } from "./change-events.ts";
import type { Tuple } from "./pgoutput.ts";
import { backfillFlag } from "./table-flags.ts";
import type { TableFormat } from "./table-format.ts";
import { fullName, type NameList } from "./table-selection.ts";

/** An unasked backfill is a repair that no command or option has called for. */
export type Cause = "unasked" | RepeatReason;

const strengths: readonly Cause[] = ["unasked", "repair", "request"];

/** One backfill serves both causes. What a person has asked for must reach all the readers that it would. */
export const strongerCause = (one: Cause, other: Cause = one): Cause =>
  strengths.indexOf(one) > strengths.indexOf(other) ? one : other;

/** The topic that the transforms send the table to. The usual one is "=", because every offset has it. */
export function routeOf(capture: Capture, format: TableFormat): string {
  const topic = capture.topicOfDeletes(format) ?? format.topic;
  return topic === format.topic ? "=" : topic;
}

/** Returns undefined if the rows are new to the table's readers. */
export function repeatsFor(capture: Capture, format: TableFormat, cause?: Cause): RepeatReason | undefined {
  const { known } = capture;
  const name = fullName(format.target);
  if (cause === undefined || known.lacksRows(name)) return undefined;
  if (cause !== "request") return "repair";
  const route = routeOf(capture, format);
  return known.hasAllRows(name) && (known.readInto(name) ?? route) === route ? cause : undefined;
}

interface Repeat {
  readonly format: TableFormat;
  readonly rows: readonly Tuple[];
  /** The groups of accept.repeated.rows. */
  readonly accepted: NameList;
}

/** Says who may take the rows for new events, or returns null if nobody would. */
async function riskOf(capture: Capture, { format, rows, accepted }: Repeat): Promise<string | null> {
  const { options, events, written } = capture;
  if (written === undefined || options["accept.repeated.rows"].includes(".*")) return null;
  const origin = originAt(null, "incremental");
  const records = rows.map((row) => events.read(format, row, origin, "repair")).filter(({ topic }) => topic);
  try {
    const groups = (await written.unawareGroups(records)).filter((group) => !accepted.matches(group));
    if (groups.length === 0) return null;
    const names = groups.slice(0, 5).join(", ") + (groups.length > 5 ? ` and ${groups.length - 5} more` : "");
    const advice = "Add the groups that would not to accept.repeated.rows";
    return `these groups may take them for new events: ${names}. ${advice}`;
  } catch (error) {
    return (
      `the connector cannot see who reads them: ${fullMessage(error)}. Give it DESCRIBE on the cluster and ` +
      "all groups, or set accept.repeated.rows=.* if no reader would take them for new events"
    );
  }
}

/** Flags the table instead if one of its readers may not understand the mark on these rows. */
export async function mayRepeatUnasked(
  capture: Capture,
  repeat: Repeat,
  problem = `A migration has changed the rows of ${fullName(repeat.format.target)}`,
): Promise<boolean> {
  const { flags, warn } = capture;
  const risk = await riskOf(capture, repeat);
  if (risk === null) warn(`${problem}, so its rows are emitted again.`);
  else {
    const text =
      `${problem}, so consumers may still have the earlier values. Its rows were not emitted again, ` +
      `because ${risk}`;
    flags.raise(backfillFlag(flags, fullName(repeat.format.target), false, text));
  }
  return risk === null;
}
