// adapter: the offer of sample traffic.
import type { ReactNode } from "react";

export function SampleTraffic(): ReactNode {
  return null;
}
