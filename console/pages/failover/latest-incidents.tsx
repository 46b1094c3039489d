// adapter: the latest incidents, for the overview.
import type { ReactNode } from "react";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { Card, Empty } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { href } from "../ui/view.ts";
import { IncidentList, NoTimelines } from "./incident-list.tsx";

export function LatestIncidents(): ReactNode {
  const folded = usePolled(["incidents"], () => api.failover.incidents.$get(), { everyMs: 1_000 });
  return (
    <Card title="Latest incidents" isFlush actions={<a href={href("failover")}>Open the timeline</a>}>
      <Loaded from={folded}>
        {({ incidents, nodes, unread }) => {
          if (incidents.length > 0) return <IncidentList incidents={incidents.slice(0, 3)} />;
          if (nodes.length === 0) return <NoTimelines unread={unread} />;
          return (
            <Empty icon="good" title="No incidents">
              The nodes' timelines show no failure.
            </Empty>
          );
        }}
      </Loaded>
    </Card>
  );
}
