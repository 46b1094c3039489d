// adapter: a topic's records.
import type { ReactNode } from "react";

export function RecordsTab(_props: { topic: string; partitions: number }): ReactNode {
  return null;
}
