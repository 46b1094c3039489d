// Which columns of a table fit its width. None is ever squeezed: minor columns drop out, and if the
// others still do not fit, the table scrolls sideways.

export interface ColumnSize {
  /** In pixels. Columns without a width share the rest. */
  readonly width?: number;
  /** For a column without a width: the least that it gets, 160 pixels by default. */
  readonly minWidth?: number;
  /** It drops out if there is no room. The last such column drops first. */
  readonly isMinor?: boolean;
  /** It drops out on a phone only. */
  readonly isMinorOnPhones?: boolean;
}

const usualMinWidth = 160;
const phoneRoom = 480;

/** `width` is the least that the remaining columns need. `kept` never drops out. */
export function fitColumns<Column extends ColumnSize>(
  all: readonly Column[],
  room: number,
  kept?: Column,
): { columns: Column[]; width: number } {
  const widthOf = (column: Column): number => column.width ?? column.minWidth ?? usualMinWidth;
  const columns = [...all];
  let width = all.reduce((sum, column) => sum + widthOf(column), 0);
  const mayDrop = (column: Column): boolean =>
    column !== kept && Boolean(column.isMinor || (column.isMinorOnPhones && room < phoneRoom));
  for (let at = all.length - 1; at >= 0 && width > room; at--)
    if (mayDrop(all[at]!)) width -= widthOf(columns.splice(at, 1)[0]!);
  return { columns, width };
}
