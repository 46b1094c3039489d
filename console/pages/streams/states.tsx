// adapter: the badges that the list of applications and the page of one share.
import type { ReactNode } from "react";
import type { ApplicationState } from "../../server/streams/application-view.ts";
import { Badge } from "../ui/layout.tsx";

export function StateBadge({ state }: { state: ApplicationState }): ReactNode {
  if (state === "running") return <Badge tone="good">Running</Badge>;
  return state === "stopped" ? <Badge>Stopped</Badge> : <Badge tone="warning">Rebalancing</Badge>;
}
