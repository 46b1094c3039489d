// adapter: the Access page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function AccessPage(): ReactNode {
  return <Page title="Access">{null}</Page>;
}
