// adapter: the Topic page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function TopicPage(): ReactNode {
  return <Page title="Topic">{null}</Page>;
}
