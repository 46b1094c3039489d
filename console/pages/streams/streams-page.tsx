// adapter: the Streams page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function StreamsPage(): ReactNode {
  return <Page title="Streams">{null}</Page>;
}
