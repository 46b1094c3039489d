// adapter: the Groups page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function GroupsPage(): ReactNode {
  return <Page title="Groups">{null}</Page>;
}
