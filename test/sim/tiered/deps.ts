// test: what the loads and phases of a `tiered-` seed need from their run.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { ClusterView } from "../checks/cluster-view.ts";
import type { Faults } from "../faults.ts";
import type { Ledger } from "../ledger.ts";
import type { TieredPlan } from "./plan.ts";
import type { TierCheck } from "./tier-check.ts";

export interface TieredDeps {
  readonly plan: TieredPlan;
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly view: ClusterView;
  readonly tiers: TierCheck;
  readonly faults: Faults;
  readonly ledger: Ledger;
  onUnexpectedError(what: string, error: unknown): void;
  onViolation(violation: unknown): void;
}
