// The table of numbers with which a dialog previews its change.
import "./topics.css";
import type { ReactNode } from "react";
import { Text } from "../ui/text.tsx";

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
