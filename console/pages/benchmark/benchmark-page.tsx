// adapter: the Benchmark page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function BenchmarkPage(): ReactNode {
  return <Page title="Benchmark">{null}</Page>;
}
