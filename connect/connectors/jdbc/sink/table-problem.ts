// The error for a record that cannot be written until someone changes its table, or the sink's options.
import type { Flag } from "../../../flags.ts";
import type { SinkRecord } from "../../../record.ts";

const columnKinds = ["missing-column", "narrow-column", "changed-type"] as const;
export const kinds = ["missing-table", ...columnKinds, "privilege", "unwritable"] as const;

interface Details extends Pick<Flag, "set" | "accepts"> {
  readonly record?: SinkRecord;
  readonly column?: string;
  /** True if the record does not have the key that the options ask for. */
  readonly lacksKey?: boolean;
  /** The statement that repairs the table. */
  readonly repair?: string | undefined;
}

/** The record is sound, so skipping it would lose a row. */
export class TableProblem extends Error {
  readonly kind: (typeof kinds)[number];
  readonly details: Details;

  constructor(kind: TableProblem["kind"], message: string, details: Details = {}) {
    super(message);
    this.kind = kind;
    this.details = details;
  }

  /** The id names the topic, so that the flag is also cleared if the records get another table. */
  flag(topic: string, kind: string = this.kind): Flag {
    const { column, repair, set, accepts } = this.details;
    const id = [kind, topic, ...(column === undefined ? [] : [column])].join(":");
    const problem = `Records of ${topic} are held back: ${this.message}.`;
    return { id, problem, ...(repair && { repair }), ...(set && { set }), ...(accepts && { accepts }) };
  }
}
