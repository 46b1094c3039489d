// The groups that read a topic.
import type { ReactNode } from "react";
import type { GroupSummary } from "../../server/groups/group-state.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { Card, Empty, Notice } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { numberColumn, Table } from "../ui/table.tsx";
import { href } from "../ui/view.ts";
import { summaryColumns } from "./cells.tsx";

const { group, state, lag } = summaryColumns;
const members = { ...numberColumn<GroupSummary>("Members", (one) => one.members), isMinorOnPhones: true };
const lagOrRole = (one: GroupSummary): ReactNode =>
  one.isGlobal && one.lag === null ? (
    <a href={href("application", { name: one.groupId })}>Global table</a>
  ) : (
    lag.cell(one)
  );
const columns = [group, state, members, { ...lag, title: "Lag in this topic", width: 150, cell: lagOrRole }];

export function TopicGroups({ topic: name }: { topic: string }): ReactNode {
  const readers = usePolled(["topic groups", name], () => api.groups["of-topic"].$get({ query: { name } }));
  const empty = (
    <Empty icon="groups" title="No group reads this topic">
      A group appears here when it subscribes to the topic or commits an offset in it.
    </Empty>
  );
  return (
    <Loaded from={readers}>
      {({ groups, isComplete }) => (
        <Card isFlush>
          {!isComplete && (
            <Notice tone="warning">Some groups could not be read, so this list may be incomplete.</Notice>
          )}
          <Table
            label="Groups"
            columns={columns}
            rows={groups}
            keyOf={({ groupId }) => groupId}
            empty={isComplete && empty}
          />
        </Card>
      )}
    </Loaded>
  );
}
