// adapter: the Failover page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function FailoverPage(): ReactNode {
  return <Page title="Failover">{null}</Page>;
}
