// adapter: whether a topic's partitions have their leaders and replicas.
import type { ReactNode } from "react";
import type { TopicRow } from "../../server/topics/topic-state.ts";
import { count } from "../ui/amounts.ts";
import { Badge } from "../ui/layout.tsx";

export function Health({ topic: { offline, underReplicated } }: { topic: TopicRow }): ReactNode {
  if (offline > 0) return <Badge tone="bad">{count(offline)} offline</Badge>;
  if (underReplicated > 0) return <Badge tone="warning">{count(underReplicated)} out of sync</Badge>;
  return <Badge tone="good">Healthy</Badge>;
}
