// adapter: the overview's card of the groups that are furthest behind.
import type { ReactNode } from "react";

export function WorstLags(): ReactNode {
  return null;
}
