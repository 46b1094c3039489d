// adapter: kills, pauses and starts a broker.
import type { ReactNode } from "react";

export function BrokerButtons(_props: { id: number }): ReactNode {
  return null;
}
