// adapter: the Topics page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function TopicsPage(): ReactNode {
  return <Page title="Topics">{null}</Page>;
}
