// The state of the cluster in one line, for the banner above the pages.
import { someOf } from "../../../operations/status/cluster-report.ts";
import { isLost } from "../../../operations/status/partition-health.ts";
import type { BrokerRow } from "./overview.ts";

export interface Health {
  /** Null if all is well. */
  readonly banner: { readonly title: string; readonly text: string } | null;
  /** Brokers are lost and nobody can replace them, so metadata no longer says what works. */
  readonly isStalled: boolean;
  readonly lostIds: readonly number[];
}

interface Observed {
  readonly unreachable: string | null;
  readonly brokers: readonly Pick<BrokerRow, "id" | "state">[];
  /** False if that is unknown. */
  readonly lacksController: boolean;
}

export function healthOf({ unreachable, brokers, lacksController }: Observed): Health {
  const lost = brokers.filter(isLost);
  const lostIds = lost.map(({ id }) => id);
  if (unreachable !== null) {
    const banner = { title: "The cluster is unreachable.", text: "Any figures below are from before." };
    return { banner, isStalled: true, lostIds };
  }
  const who = lost.length === 1 ? `Broker ${lostIds[0]} is` : `Brokers ${someOf(lostIds.map(String))} are`;
  const what = `${who} ${lost.every(({ state }) => state === "down") ? "down" : "not answering"}`;
  if (!lacksController) {
    const banner = { title: `${what}.`, text: "Some partitions may be out of sync or offline." };
    return { banner: lost.length === 0 ? null : banner, isStalled: false, lostIds };
  }
  const until = "Until a majority of the controllers runs,";
  const banner =
    lost.length === 0
      ? { title: "There is no controller.", text: `${until} leaders and topics cannot change.` }
      : {
          title: `${what}, and there is no controller.`,
          text: `${until} no leader can be elected or confirmed, so searches and writes can fail.`,
        };
  return { banner, isStalled: lost.length > 0, lostIds };
}
