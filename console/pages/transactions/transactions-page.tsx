// adapter: the Transactions page.
import type { ReactNode } from "react";
import { Page } from "../ui/layout.tsx";

export function TransactionsPage(): ReactNode {
  return <Page title="Transactions">{null}</Page>;
}
