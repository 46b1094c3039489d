// shell: a node's memory budget, and the metrics that show what uses it.
import { MemoryBudget, type MemoryShare, memoryUses } from "../base/memory-budget.ts";
import type { Metrics } from "../base/ports/metrics.ts";
import type { NodeConfig } from "./config/node-config.ts";

export function openMemoryBudget(config: NodeConfig, metrics: Metrics): MemoryBudget {
  const budget = new MemoryBudget(config.memoryBudgetBytes ?? undefined);
  const byUse = (name: string, help: string, read: (share: MemoryShare) => number): void =>
    metrics.observed(name, help, ["use"], () =>
      memoryUses.map((use) => ({ labels: { use }, value: read(budget.of[use]) })),
    );
  byUse("ottla_memory_budget_bytes", "Shares of the memory budget", ({ bytes }) => bytes);
  byUse("ottla_memory_used_bytes", "Bytes of the memory budget that are in use", ({ used }) => used);
  byUse(
    "ottla_memory_waiting_requests",
    "Requests that wait for the memory budget",
    ({ waiting }) => waiting,
  );
  return budget;
}
