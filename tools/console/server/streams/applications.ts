// Finds the Streams applications among the groups. A running one is known by its assignor, and a
// stopped one by the metadata of its offsets.

import type { Admin, GroupDescription, GroupListing } from "../../../../client/index.ts";
import type { ConsoleContext } from "../context.ts";
import { type Problem, problemOf } from "../problem.ts";
import { Source } from "../source.ts";
import {
  type ApplicationState,
  type Library,
  libraryOfMembers,
  libraryOfOffsets,
  stateOf,
} from "./application-view.ts";
import type { Flow } from "./progress.ts";
import { Progress } from "./progress.ts";

export interface ApplicationRow extends Flow {
  readonly name: string;
  readonly library: Library;
  readonly state: ApplicationState;
  readonly instances: number | null;
  readonly topics: readonly string[];
}

export interface ApplicationList {
  readonly applications: readonly ApplicationRow[];
  /** Groups that have not been looked at yet, or could not be. */
  readonly unchecked: number;
  readonly problem: Problem | null;
}

/** Each group without members costs a request, so a poll looks at only so many of them. */
const lookupsMax = 250;
const verdictMs = 60_000;
/** Further applications are listed without figures. */
const measuredMax = 200;

export class Applications {
  readonly #admin: Admin;
  readonly #progress: Progress;
  /** Only of groups that exist. */
  #verdicts = new Map<string, { readonly library: Library | null; readonly atMs: number }>();

  constructor(admin: Admin, progress: Progress) {
    this.#admin = admin;
    this.#progress = progress;
  }

  async list(): Promise<ApplicationList> {
    let problem: Problem | null = null;
    const failed = (error: unknown): [] => {
      problem ??= problemOf(error);
      return [];
    };
    const groups = (await this.#admin.listGroups()).filter(
      ({ type, protocolType }) =>
        protocolType === "streams" || (type === "classic" && protocolType === "consumer"),
    );
    const active = groups.filter(
      (group) => group.protocolType === "consumer" && stateOf(group) !== "stopped",
    );
    const described = await perCoordinator(active, (ids) => this.#admin.describeGroups(ids).catch(failed));
    await this.#classify(groups, new Map(described.map((group) => [group.groupId, group])), failed);
    const found = groups.filter(({ groupId }) => this.#verdicts.get(groupId)?.library);
    const measured = found.filter(({ protocolType }) => protocolType === "consumer").slice(0, measuredMax);
    const lags = await perCoordinator(measured, (ids) =>
      this.#admin.groupLags(ids, { skipMissing: true }).catch(failed),
    );
    const applications = found.map((listing): ApplicationRow => {
      const name = listing.groupId;
      const { group = null, partitions = [] } = lags.find(({ groupId }) => groupId === name) ?? {};
      const subscribed = new Set(group?.members.flatMap(({ subscribedTopics }) => subscribedTopics));
      const read = partitions.filter(({ topic }) => subscribed.size === 0 || subscribed.has(topic));
      return {
        name,
        library: this.#verdicts.get(name)?.library ?? "ottla",
        state: stateOf(group ?? listing),
        instances: group?.members.length ?? null,
        topics: [...new Set(read.map(({ topic }) => topic))],
        ...this.#progress.observe(name, partitions, performance.now())(read),
      };
    });
    return { applications, unchecked: groups.length - this.#verdicts.size, problem };
  }

  async #classify(
    groups: readonly GroupListing[],
    described: ReadonlyMap<string, GroupDescription>,
    failed: (error: unknown) => unknown,
  ): Promise<void> {
    const atMs = performance.now();
    const verdicts = new Map<string, { library: Library | null; atMs: number }>();
    const unknown: string[] = [];
    const expired: string[] = [];
    for (const { groupId, protocolType } of groups) {
      const library = protocolType === "streams" ? "java" : libraryOfMembers(described.get(groupId) ?? null);
      const verdict = library === undefined ? this.#verdicts.get(groupId) : { library, atMs };
      if (verdict === undefined) unknown.push(groupId);
      else verdicts.set(groupId, verdict);
      if (verdict !== undefined && atMs - verdict.atMs > verdictMs) expired.push(groupId);
    }
    const lookUp = async (id: string): Promise<void> => {
      verdicts.set(id, { library: libraryOfOffsets(await this.#admin.listGroupOffsets(id)), atMs });
    };
    await Promise.all([...unknown, ...expired].slice(0, lookupsMax).map((id) => lookUp(id).catch(failed)));
    this.#verdicts = verdicts;
  }
}

/** So that a coordinator that is down takes only its own groups with it. */
async function perCoordinator<T>(
  groups: readonly GroupListing[],
  request: (ids: string[]) => Promise<T[]>,
): Promise<T[]> {
  const shares = [...Map.groupBy(groups, ({ coordinatorId }) => coordinatorId).values()];
  return (await Promise.all(shares.map((share) => request(share.map(({ groupId }) => groupId))))).flat();
}

/** The list of applications, which the Streams page and the overview share. */
export class StreamsState {
  readonly progress = new Progress();
  readonly list: Source<ApplicationList>;

  constructor({ admin }: ConsoleContext) {
    const applications = new Applications(admin, this.progress);
    this.list = new Source(() => applications.list());
  }
}
