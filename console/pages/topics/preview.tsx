// adapter: tables of numbers: a column for a page, and the preview in a dialog.
import "./topics.css";
import type { ReactNode } from "react";
import { count } from "../ui/amounts.ts";
import type { Column } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";

export function numberColumn<Row>(
  title: string,
  of: (row: Row) => number | null | undefined,
  format = count,
): Column<Row> {
  return {
    title,
    width: 124,
    isNumber: true,
    cell: (row) => format(of(row)),
    sortBy: (row) => of(row) ?? null,
  };
}

interface PreviewProps {
  readonly titles: readonly string[];
  /** The first cell identifies the row, and the next three are numbers. */
  readonly rows: readonly (readonly string[])[];
}

/** Table scrolls with the window, so a dialog needs this one, which scrolls by itself. */
export function Preview({ titles, rows }: PreviewProps): ReactNode {
  if (rows.length === 0) return null;
  const classOf = (at: number): string => (at > 0 && at < 4 ? "number" : "wraps");
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to be able to scroll it.
    <section className="change-preview" aria-label="Preview" tabIndex={0}>
      <table className="table">
        <thead>
          <tr>
            {titles.map((title, at) => (
              <th key={title} scope="col" className={classOf(at)}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((cells) => (
            <tr key={cells[0]}>
              {titles.map((title, at) => (
                <td key={title} className={classOf(at)}>
                  <Text>{cells[at]!}</Text>
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
