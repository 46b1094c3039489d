// core: how an operator reads the entries of a table that another operator keeps.
import type { TaskContext } from "../topology/operator.ts";

export interface ViewedEntry {
  readonly value: unknown;
  readonly timestamp: number;
}

/** The entry of a key as of a time, which matters to versioned tables only. Null: there is none. */
export type TableView = (key: unknown, timestamp: number) => ViewedEntry | null;

/**
 * "current": with every change. "told": without the changes that the table still holds back, so that what a
 * join takes back is what it has given before.
 */
export type ViewOf = "current" | "told";

export type OpenView = (task: TaskContext, of: ViewOf) => TableView;
