// Presents the findings of `cluster status` at the top of the overview.
import type { Finding } from "../../../operations/status/cluster-report.ts";
import { longTransactionNotes } from "../../../operations/status/node-metrics.ts";
import type { BrokerRow } from "./overview.ts";

export interface Trouble {
  readonly tone: "warning" | "bad";
  readonly title: string;
  readonly text: string;
  /** The page that has more. */
  readonly page?: "transactions";
  readonly link?: {
    readonly page: string;
    readonly name?: string;
    readonly tab?: string;
    readonly label: string;
  };
  /** The health banner says it too. */
  readonly isInBanner?: boolean;
}

export function troublesOf(findings: readonly Finding[], brokers: readonly BrokerRow[]): Trouble[] {
  const loads = brokers.map(({ load, loadAgeMs }) => (loadAgeMs === null ? load : null));
  return [
    ...findings.map(
      ({ kind, text, about }): Trouble => ({
        tone: kind === "note" || about === "redundancy" ? "warning" : "bad",
        ...sentencesOf(text),
        isInBanner: about === "silence",
      }),
    ),
    ...longTransactionNotes(loads).map(
      (text): Trouble => ({ tone: "warning", ...sentencesOf(text), page: "transactions" }),
    ),
  ];
}

function sentencesOf(finding: string): { title: string; text: string } {
  const [first = "", ...rest] = finding.split(". ");
  const text = rest.join(". ");
  // A period after a command would be copied with it.
  const end = text === "" || /: ottla [^.]*(\.\S[^.]*)*$/.test(text) ? "" : ".";
  return { title: `${first.charAt(0).toUpperCase()}${first.slice(1)}.`, text: text + end };
}
