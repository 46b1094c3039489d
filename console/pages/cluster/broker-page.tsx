// adapter: the Broker page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function BrokerPage(): ReactNode {
  return <Page title="Broker">{null}</Page>;
}
