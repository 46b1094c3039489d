// The topics that Streams applications read as global tables. They commit no offsets there, so only
// the topology that the group's leader publishes tells.
import type { Admin } from "../../../../client/index.ts";
import { readPublishedTopology } from "../../../../streams/plan/published-topology.ts";
import { decodeAssignment } from "../../../../streams/runtime/group/member-data.ts";
import { assignorName } from "../../../../streams/runtime/group/tasks-assignor.ts";
import type { SurveyedGroup } from "../../../operations/survey/survey.ts";

interface Published {
  /** The members at the time. Another topology comes only with another member. */
  readonly members: string;
  readonly topics: readonly string[];
}

export class GlobalReaders {
  readonly #admin: Admin;
  #known = new Map<string, Published>();

  constructor(admin: Admin) {
    this.#admin = admin;
  }

  /** An application that has stopped keeps the topics that were last seen. */
  topicsOf(groupId: string): readonly string[] {
    return this.#known.get(groupId)?.topics ?? [];
  }

  /** `groups` are all that exist. Resolves with false if one could not be asked. */
  async refresh(groups: readonly SurveyedGroup[]): Promise<boolean> {
    const ids = new Set(groups.map(({ groupId }) => groupId));
    this.#known = new Map([...this.#known].filter(([id]) => ids.has(id)));
    const lookups = groups.map(async ({ groupId, description: group }) => {
      if (group instanceof Error || group.assignor !== assignorName || group.state !== "Stable") return;
      const members = JSON.stringify(group.members.map(({ memberId }) => memberId));
      if (this.#known.get(groupId)?.members === members) return;
      const orders = [...(await this.#admin.assignorData(groupId, { of: "assignment" })).values()];
      const topics = orders.flatMap(
        (one) => readPublishedTopology(decodeAssignment(one).steps)?.globals ?? [],
      );
      if (orders.length > 0) this.#known.set(groupId, { members, topics });
    });
    return (await Promise.allSettled(lookups)).every(({ status }) => status === "fulfilled");
  }
}
