// How commands mark figures and lists that are incomplete because a part of the cluster is unavailable.
import type { Admin } from "../../../client/index.ts";
import { progress } from "./print.ts";

const namesMax = 10;

/** For example "orders-0, orders-3 and 12 more". Internal names come last, because they are many. */
export function fewNames(names: readonly string[]): string {
  const rest = names.length - namesMax;
  const ordered = names.toSorted((one, other) => Number(one[0] === "_") - Number(other[0] === "_"));
  return ordered.slice(0, namesMax).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
}

/** A total of which some part is unknown. */
export function lowerBound(known: number): string {
  return known === 0 ? "unknown" : `at least ${known}`;
}

/** For JSON, where a script would take a lag of 0 for the end of the backlog. */
export function lagOrNull(one: { readonly lag: number; readonly unavailable?: unknown }): number | null {
  return one.lag === 0 && one.unavailable ? null : one.lag;
}

export const statusAdvice = "`ottla cluster status` shows why";

/** `partitions` are names such as "orders-0". */
export function warnOfUnknownLag(partitions: readonly string[]): void {
  if (partitions.length === 0) return;
  const names = fewNames([...new Set(partitions)]);
  progress(`warning: the lag in ${names} is unknown, and missing from the totals; ${statusAdvice}`);
}

/** A cluster does not list its brokers that are down unless it is asked to. Never rejects. */
export async function warnOfAbsentBrokers(admin: Admin, shown: readonly number[]): Promise<void> {
  const { brokers = [] } = (await admin.describeCluster({ includeFenced: true }).catch(() => null)) ?? {};
  const absent = brokers.filter(({ id }) => !shown.includes(id)).map(({ id }) => `broker ${id}`);
  if (absent.length > 0)
    progress(`warning: not available, and left out: ${fewNames(absent)}; ${statusAdvice}`);
}

const coordinatorTopics = { groups: "__consumer_offsets", transactions: "__transaction_state" } as const;

/** No broker lists what belongs to an offline partition of the coordinators' topic. Never rejects. */
export async function warnOfMissingCoordinators(
  admin: Admin,
  kind: keyof typeof coordinatorTopics,
): Promise<void> {
  const topic = coordinatorTopics[kind];
  // Asking for it by name would be logged as a denial if this login may not see it.
  const visible = await admin.listTopics({ internal: true }).catch(() => []);
  if (!visible.some(({ name }) => name === topic)) return;
  const [found] = await admin.describeTopics([topic]).catch(() => []);
  const offline = found?.partitions.filter(({ leader }) => leader < 0) ?? [];
  if (offline.length === 0) return;
  const names = fewNames(offline.map(({ partition }) => `${topic}-${partition}`));
  progress(`warning: some ${kind} may be missing, because there is no leader for ${names}; ${statusAdvice}`);
}
