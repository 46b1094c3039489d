// The table of every page. It sorts, opens rows in place, and of a long list keeps only the rows
// near the screen in the document.
import "./table.css";
import { useWindowVirtualizer } from "@tanstack/react-virtual";
import {
  type MouseEvent,
  type ReactNode,
  type RefCallback,
  useCallback,
  useEffect,
  useLayoutEffect,
  useMemo,
  useRef,
  useState,
} from "react";
import { count } from "./amounts.ts";
import { Icon } from "./icon.tsx";
import { type ColumnSize, fitColumns } from "./table-fit.ts";
import { Text } from "./text.tsx";

export interface Column<Row> extends ColumnSize {
  readonly title: string;
  readonly cell: (row: Row) => ReactNode;
  /** A control to show in place of the title. */
  readonly heading?: ReactNode;
  /** Aligns it to the right. */
  readonly isNumber?: boolean;
  /** Lets the text wrap instead of cutting it off. */
  readonly wraps?: boolean;
  /** Buttons: aligned to the right, under a title that only screen readers get. */
  readonly isActions?: boolean;
  readonly sortBy?: (row: Row) => string | number | null;
}

/** A sortable column of numbers. */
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

/** A sortable column of text from the cluster. */
export function textColumn<Row>(title: string, of: (row: Row) => string | null): Column<Row> {
  return { title, cell: (row) => <Text>{of(row) ?? "–"}</Text>, sortBy: of };
}

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string | number;
  /** Shown instead of the table if there are no rows. */
  readonly empty?: ReactNode;
  /** What an opened row shows below itself. */
  readonly details?: (row: Row) => ReactNode;
  /** Reports the rows in the document, so that costly figures are loaded only for those. */
  readonly onShown?: (rows: readonly Row[]) => void;
  /** Reports the title of the column that the user sorts by. */
  readonly onSorted?: (title: string) => void;
}

interface Order {
  readonly title: string;
  readonly isDescending: boolean;
}

const rowHeight = 35;
const openerWidth = 32;
const widenedMax = 320;
/** Up to here, all rows are in the document, so that the browser's own search finds them. */
const wholeMax = 60;
const collator = new Intl.Collator("en", { numeric: true });

function sorted<Row>(
  rows: readonly Row[],
  sortBy: Column<Row>["sortBy"],
  isDescending: boolean,
): readonly Row[] {
  if (sortBy === undefined) return rows;
  return rows.toSorted((one, other) => {
    const a = sortBy(one);
    const b = sortBy(other);
    if (a === null || b === null) return Number(a === null) - Number(b === null);
    const order = typeof a === "number" && typeof b === "number" ? a - b : collator.compare(`${a}`, `${b}`);
    return isDescending ? -order : order;
  });
}

function classOf<Row>({ isNumber, wraps, isActions }: Column<Row>): string {
  return [isNumber && "number", wraps && "wraps", isActions && "buttons"].filter(Boolean).join(" ");
}

/** The width of the element that gets the ref. It is measured before the first paint. */
function useWidth(): [number, RefCallback<HTMLElement>] {
  const [width, setWidth] = useState(Number.POSITIVE_INFINITY);
  const ref = useCallback((element: HTMLElement | null) => {
    if (element === null) return;
    setWidth(element.clientWidth);
    const resizes = new ResizeObserver(() => setWidth(element.clientWidth));
    resizes.observe(element);
    return () => resizes.disconnect();
  }, []);
  return [width, ref];
}

/**
 * The widths, by title, of the columns that are too narrow for their heading, a number, a badge or a button.
 * These must not be cut, and how much room they need depends on the data and on the user's fonts.
 */
function neededWidths<Row>(table: HTMLTableElement, columns: readonly Column<Row>[]): Map<string, number> {
  const needed = new Map<string, number>();
  const whole = ":scope > * > tr:not(.details) > :is(th, .number, .buttons, :has(> .badge))";
  for (const cell of table.querySelectorAll<HTMLTableCellElement>(whole)) {
    const column = columns.at(cell.cellIndex - cell.parentElement!.childElementCount);
    if (column?.width === undefined || cell.scrollWidth <= cell.clientWidth) continue;
    const width = Math.min(cell.scrollWidth + 1, widenedMax);
    if (width > (needed.get(column.title) ?? column.width)) needed.set(column.title, width);
  }
  return needed;
}

export function Table<Row>(props: TableProps<Row>): ReactNode {
  const { label, keyOf, empty, details, onShown } = props;
  const [order, setOrder] = useState<Order | null>(null);
  const [opened, setOpened] = useState<ReadonlySet<string | number>>(new Set());
  const [widened, setWidened] = useState<ReadonlyMap<string, number>>(new Map());
  const all = props.columns.map((column) => {
    const width = widened.get(column.title);
    return width === undefined ? column : { ...column, width };
  });
  const ordering = all.find(({ title }) => title === order?.title);
  const sortBy = ordering?.sortBy;
  const [room, frame] = useWidth();
  const extra = details ? openerWidth : 0;
  const { columns, width } = fitColumns(all, room - extra, ordering);
  const rows = useMemo(
    () => sorted(props.rows, sortBy, order?.isDescending ?? false),
    [props.rows, sortBy, order],
  );
  const table = useRef<HTMLTableElement>(null);
  const [top, setTop] = useState(0);
  useLayoutEffect(() => setTop(Math.round((table.current?.getBoundingClientRect().top ?? 0) + scrollY)));
  useLayoutEffect(() => {
    const needed = table.current && neededWidths(table.current, columns);
    if (needed?.size) setWidened(new Map([...widened, ...needed]));
  });
  const virtualizer = useWindowVirtualizer({
    count: rows.length,
    estimateSize: () => rowHeight,
    getItemKey: (index) => keyOf(rows[index]!),
    overscan: rows.length <= wholeMax ? wholeMax : 10,
    scrollMargin: top,
    useFlushSync: false,
  });
  const items = virtualizer.getVirtualItems();
  const shownKeys = JSON.stringify(items.map(({ key }) => key));
  // biome-ignore lint/correctness/useExhaustiveDependencies: only other rows are worth a report.
  useEffect(() => onShown?.(items.map(({ index }) => rows[index]!)), [shownKeys]);
  if (rows.length === 0) return empty;
  const onOrder = (next: Order): void => {
    setOrder(next);
    props.onSorted?.(next.title);
  };
  const above = (items[0]?.start ?? top) - top;
  const below = virtualizer.getTotalSize() - ((items.at(-1)?.end ?? top) - top);
  return (
    <div ref={frame} {...(width + extra > room && { className: "table-scroll", tabIndex: 0 })}>
      <table ref={table} className="table" aria-label={label} style={{ minWidth: width + extra }}>
        <thead>
          <tr>
            {details && (
              <th className="opener">
                <span className="unseen">Details</span>
              </th>
            )}
            {columns.map((column) => (
              <Heading key={column.title} column={column} order={order} onOrder={onOrder} />
            ))}
          </tr>
        </thead>
        <Gap height={above} />
        {items.map(({ key, index }) => {
          const id = keyOf(rows[index]!);
          const toggle = (): void => setOpened(opened.symmetricDifference(new Set([id])));
          return (
            <tbody key={key} data-index={index} ref={virtualizer.measureElement}>
              <Cells
                row={rows[index]!}
                columns={columns}
                details={details}
                isOpen={opened.has(id)}
                toggle={toggle}
              />
            </tbody>
          );
        })}
        <Gap height={below} />
      </table>
    </div>
  );
}

function Gap({ height }: { height: number }): ReactNode {
  return height > 0 && <tbody className="gap" style={{ height }} />;
}

interface HeadingProps<Row> {
  readonly column: Column<Row>;
  readonly order: Order | null;
  readonly onOrder: (order: Order) => void;
}

function Heading<Row>({ column, order, onOrder }: HeadingProps<Row>): ReactNode {
  const { title, width, isNumber = false, isActions, sortBy } = column;
  const isDescending = order?.title === title ? order.isDescending : null;
  const direction = isDescending ? "descending" : "ascending";
  const sort = (): void => onOrder({ title, isDescending: isDescending === null ? isNumber : !isDescending });
  return (
    <th
      scope="col"
      className={classOf(column)}
      style={{ width }}
      aria-sort={isDescending === null ? undefined : direction}
    >
      {sortBy ? (
        <button type="button" onClick={sort}>
          {title}
        </button>
      ) : (
        (column.heading ?? <span className={isActions ? "unseen" : undefined}>{title}</span>)
      )}
    </th>
  );
}

interface CellsProps<Row> {
  readonly row: Row;
  readonly columns: readonly Column<Row>[];
  readonly details: TableProps<Row>["details"];
  readonly isOpen: boolean;
  readonly toggle: () => void;
}

function Cells<Row>({ row, columns, details, isOpen, toggle }: CellsProps<Row>): ReactNode {
  const onClick = ({ target }: MouseEvent): void => {
    const isElsewhere = (target as Element).closest("a, button, input, select, label, dialog") !== null;
    if (!isElsewhere && getSelection()?.isCollapsed !== false) toggle();
  };
  return (
    <>
      <tr className={details && "opens"} onClick={details && onClick}>
        {details && (
          <td className="opener">
            <button type="button" aria-label="Details" aria-expanded={isOpen} onClick={toggle}>
              <Icon name="right" />
            </button>
          </td>
        )}
        {columns.map((column) => (
          <td key={column.title} className={classOf(column)}>
            {column.cell(row)}
          </td>
        ))}
      </tr>
      {details && isOpen && (
        <tr className="details">
          <td colSpan={columns.length + 1}>{details(row)}</td>
        </tr>
      )}
    </>
  );
}
