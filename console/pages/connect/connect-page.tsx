// adapter: the Connect page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function ConnectPage(): ReactNode {
  return <Page title="Connect">{null}</Page>;
}
