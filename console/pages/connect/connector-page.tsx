// adapter: the Connector page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function ConnectorPage(): ReactNode {
  return <Page title="Connector">{null}</Page>;
}
