// adapter: the Overview page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function OverviewPage(): ReactNode {
  return <Page title="Overview">{null}</Page>;
}
