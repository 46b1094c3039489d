// adapter: the map of partitions.
import type { ReactNode } from "react";

export function PartitionMap(): ReactNode {
  return null;
}
