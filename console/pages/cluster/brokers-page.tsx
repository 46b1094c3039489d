// adapter: the Brokers page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function BrokersPage(): ReactNode {
  return <Page title="Brokers">{null}</Page>;
}
