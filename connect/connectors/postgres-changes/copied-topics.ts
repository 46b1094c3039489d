// Finds the topics that hold a copy of one table, which may be compacted.
import type { SourceRecord } from "../../connector.ts";
import { type ChangeEvents, originAt } from "./change-events.ts";
import type { ChangeOptions } from "./change-options.ts";
import type { Row, TableFormat } from "./table-format.ts";
import { fullName } from "./table-selection.ts";

interface Tables {
  readonly options: ChangeOptions;
  readonly formats: ReadonlyMap<string, TableFormat>;
  readonly events: ChangeEvents;
  topicOfDeletes(format: TableFormat): string | null;
}

/** For `onNewTopic`. A topic is left alone if some of its records would lack a key, or stay on purpose. */
export function deletesOfRows(capture: Tables): (record: SourceRecord, topic: string) => SourceRecord[] {
  const { options, formats, events } = capture;
  const routes = new WeakMap<TableFormat, string | null>();
  const routeOf = (format: TableFormat): string | null | undefined =>
    (routes.has(format) ? routes : routes.set(format, capture.topicOfDeletes(format))).get(format);
  const hasAllChanges =
    options["snapshot.mode"] !== "initial_only" &&
    options["skipped.operations"].every((operation) => operation.toLowerCase() === "t");
  return (record, topic) => {
    const [format, other] = hasAllChanges ? formats.values().filter((each) => routeOf(each) === topic) : [];
    if (format === undefined || other !== undefined || format.topic !== record.topic) return [];
    const isKeyed = record.key && format.hasOldKeys && !Object.values(format.shape.key).includes(false);
    if (!isKeyed || options["accept.stale.rows"].includes(fullName(format.target))) return [];
    const { after, before } = (record.value ?? {}) as Row;
    return events.remove(format, null, originAt(null)).map(({ value, ...rest }) => ({
      ...rest,
      key: record.key,
      keySchema: format.keySchema,
      value: value && { ...value, before: after ?? before },
    }));
  };
}
