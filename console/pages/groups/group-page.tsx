// adapter: the Group page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function GroupPage(): ReactNode {
  return <Page title="Group">{null}</Page>;
}
