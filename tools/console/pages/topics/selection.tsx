// The checkboxes of the list of topics.
import { type ReactNode, useState } from "react";
import type { TopicRow } from "../../server/topics/topic-state.ts";
import { useSession } from "../api/session.ts";
import { Check } from "../ui/controls.tsx";
import type { Column } from "../ui/table.tsx";

/** A newer topic of the same name is not selected. */
const keyOf = ({ name, topicId }: TopicRow): string => `${name} ${topicId}`;

/**
 * Returns the selected ones among `rows`, so never one that the filter hides, and the column to select them
 * with, unless the console is read-only. Internal topics are left out: each has its own warning on its page.
 */
export function useSelection(rows: readonly TopicRow[]): [TopicRow[], Column<TopicRow>[]] {
  const [keys, setKeys] = useState<ReadonlySet<string>>(new Set());
  const offered = rows.filter(({ isInternal }) => !isInternal);
  const box = (label: string, topics: readonly TopicRow[]): ReactNode => {
    const own = new Set(topics.map(keyOf));
    return (
      <Check
        value={own.size > 0 && own.isSubsetOf(keys)}
        onChange={(isOn) => setKeys(isOn ? keys.union(own) : keys.difference(own))}
      >
        <span className="unseen">{label}</span>
      </Check>
    );
  };
  const column: Column<TopicRow> = {
    title: "Select",
    width: 40,
    heading: box("Select all", offered),
    cell: (topic) => !topic.isInternal && box(`Select ${topic.name}`, [topic]),
  };
  return [offered.filter((topic) => keys.has(keyOf(topic))), useSession().isReadOnly ? [] : [column]];
}
