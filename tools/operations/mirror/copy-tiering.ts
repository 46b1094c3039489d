// shell: decides whether the copy of a tiered topic is tiered too. Disks and stores differ between clusters,
// so these settings are only a starting point: once a copy has its own remote.storage.enable, they belong to
// its operator, and no longer follow the source. The settings for switching tiering off are never copied:
// with them, a copy might fill its disks or lose records.
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { dormancyReasons, tieringSupport } from "../status/tiers.ts";
import { matcher, type Selection } from "./selection.ts";
import { isCompacted, isTiered, type TopicSettings } from "./topic-settings.ts";

const enable = "remote.storage.enable";
const localLimits = ["local.retention.ms", "local.retention.bytes"];

export class CopyTiering {
  readonly #isExcluded: (name: string) => boolean;
  /** Why the target cannot tier; null if it can. */
  readonly #obstacle: string | null;

  /** Asks the target only if one of the `sources` is tiered. */
  static async of(
    target: AdminCalls,
    sources: readonly (TopicSettings | undefined)[],
    { excludeSettings }: Selection,
  ): Promise<CopyTiering> {
    const support = sources.some(isTiered) ? await tieringSupport(target) : "available";
    const reason = dormancyReasons[support] ?? "this login may not check for a store";
    const obstacle = support === "available" ? null : `it has no effect, because ${reason}`;
    return new CopyTiering(matcher(excludeSettings), obstacle);
  }

  private constructor(isExcluded: (name: string) => boolean, obstacle: string | null) {
    this.#isExcluded = isExcluded;
    this.#obstacle = obstacle;
  }

  /** What to set on the copy. Without `present`, for a new topic. */
  changes(source: TopicSettings, present?: TopicSettings): [string, string][] {
    if (!isTiered(source) || this.#isExcluded(enable) || this.#reason(source) !== null) return [];
    if (present?.own.has(enable) || isCompacted(present)) return [];
    // -2 means no limit of its own, and would hide the default of the target's brokers.
    const limits = [...source.values].filter(
      ([name, value]) =>
        localLimits.includes(name) && value !== "-2" && !this.#isExcluded(name) && !present?.own.has(name),
    );
    return [[enable, "true"], ...limits];
  }

  /** "name: reason", if the source is tiered and its copy cannot be. */
  left(source: TopicSettings): string[] {
    const reason = isTiered(source) && !this.#isExcluded(enable) ? this.#reason(source) : null;
    return reason === null ? [] : [`${enable}: ${reason}`];
  }

  #reason(source: TopicSettings): string | null {
    return isCompacted(source) ? "a compacted topic cannot be tiered" : this.#obstacle;
  }
}
