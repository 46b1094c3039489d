// The overview's card of the groups that are furthest behind.
import type { ReactNode } from "react";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { counted } from "../ui/amounts.ts";
import { Card, Empty, Notice } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { Table } from "../ui/table.tsx";
import { href } from "../ui/view.ts";
import { summaryColumns } from "./cells.tsx";

export function WorstLags(): ReactNode {
  const worst = usePolled(["worst lags"], () => api.groups.worst.$get());
  return (
    <Card isFlush title="Largest lags" actions={<a href={href("groups")}>All groups</a>}>
      <Loaded from={worst}>
        {({ groups, total, unknown, isComplete }) => {
          const isKnown = isComplete && unknown === 0;
          const title = total === 0 ? "No groups yet" : "No group is behind";
          return (
            <>
              {!isKnown && (
                <Notice tone="warning">
                  The lag of {isComplete ? counted(unknown, "group") : "some groups"} is not fully known.
                </Notice>
              )}
              <Table
                label="Largest lags"
                columns={Object.values(summaryColumns)}
                rows={groups}
                keyOf={({ groupId }) => groupId}
                empty={isKnown && <Empty icon={total === 0 ? "groups" : "good"} title={title} />}
              />
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}
