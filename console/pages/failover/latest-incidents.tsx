// adapter: the latest incidents.
import type { ReactNode } from "react";

export function LatestIncidents(): ReactNode {
  return null;
}
