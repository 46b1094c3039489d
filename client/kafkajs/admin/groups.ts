// Admin calls about groups: listing, describing and deleting them.
import type { Admin, DeleteGroupsResult } from "kafkajs";
import { apis } from "../../../proto/kafka/apis.ts";
import { listGroupsOf } from "../../admin/group-calls.ts";
import { protocolError } from "../error-translation.ts";
import { KafkaJSDeleteGroupsError } from "../errors.ts";
import { coordinatorCodes, hasFailed, type StartCall, throwFirstError } from "./admin-call.ts";
import { checkArray, refuse } from "./arguments.ts";
import { fetchGroups } from "./describe-groups.ts";

export function groupCalls(start: StartCall): Pick<Admin, "listGroups" | "describeGroups" | "deleteGroups"> {
  return {
    async listGroups() {
      const call = await start();
      const listings = await call.retrying({ codes: coordinatorCodes }, async () => {
        const ids = (await call.metadata([])).brokers
          .map(({ nodeId }) => nodeId)
          .sort((one, other) => one - other);
        return await Promise.all(ids.map((id) => listGroupsOf(call.routing, id)));
      });
      return { groups: listings.flat().map(({ groupId, protocolType }) => ({ groupId, protocolType })) };
    },

    async describeGroups(groupIds) {
      return { groups: await fetchGroups(await start(), groupIds) };
    },

    async deleteGroups(groupIds) {
      checkArray("groupIds", groupIds);
      // kafkajs prints the result of its check instead of the id.
      if (groupIds.some((id) => typeof id !== "string")) refuse("Invalid groupId name: true");
      if (groupIds.length === 0) return [];
      const call = await start();
      const results: { groupId: string; errorCode: number }[] = [];
      const rule = { codes: coordinatorCodes, isChange: true, warning: "Could not delete groups" };
      await call.retrying(rule, async () => {
        const done = new Set(results.map(({ groupId }) => groupId));
        for (const some of await call.coordinatorsOf(groupIds.filter((id) => !done.has(id)))) {
          const response = await some.send(apis.DeleteGroups, { groupsNames: some.groupIds });
          const moved = response.results.filter(({ errorCode }) => coordinatorCodes.includes(errorCode));
          for (const row of response.results)
            if (!moved.includes(row)) results.push({ groupId: row.groupId, errorCode: row.errorCode });
          throwFirstError(moved);
        }
      });
      const failed = results
        .filter(hasFailed)
        .map((row) => ({ ...row, error: protocolError(row.errorCode) }));
      if (failed.length > 0) throw new KafkaJSDeleteGroupsError("Error in DeleteGroups", failed);
      return results satisfies DeleteGroupsResult[];
    },
  };
}
