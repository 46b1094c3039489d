// adapter: the Application page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function ApplicationPage(): ReactNode {
  return <Page title="Application">{null}</Page>;
}
