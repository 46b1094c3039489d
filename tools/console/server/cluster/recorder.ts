// Records traffic and lag from the console's start, so that charts have no holes where no page was
// open. What an open page has just measured is not measured again.
import { pause } from "../../../../base/real/pause.ts";
import type { ConsoleContext } from "../context.ts";
import { GroupState } from "../groups/group-state.ts";
import { problemOf } from "../problem.ts";
import { TopicOwners } from "../topics/owners.ts";
import { ClusterState } from "./cluster-state.ts";
import { TrafficWatch } from "./traffic.ts";

const trafficMs = 5_000;
const lagMs = 10_000;
/** Refused logins fill the brokers' logs. */
const deniedMs = 60_000;

export function startRecording(context: ConsoleContext): void {
  const { closing } = context;
  const repeat = async (everyMs: number, sample: () => Promise<unknown>): Promise<void> => {
    while (!closing.aborted) {
      // A failure leaves a gap, and a page that asks gets its reason.
      const failure = await sample().then(() => null, problemOf);
      // Expire the topics that the sample has cached, so that a page that opens next gets fresh ones.
      context.shared(ClusterState).topics.expire();
      await pause(failure?.kind === "denied" ? deniedMs : everyMs, closing);
    }
  };
  void repeat(trafficMs, () => context.shared(TrafficWatch).record());
  void repeat(lagMs, () => context.shared(GroupState).record());
  // Finds the owners of topics at the start, so that the first list of topics already shows them.
  void context.shared(TopicOwners).names();
}
