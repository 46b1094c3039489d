// shell: admin calls about client quotas.
import { compareText } from "../../base/text.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import {
  entityFields,
  entityFromParts,
  entityToParts,
  isQuotaKey,
  quotaMatchTypes,
} from "../../proto/security/admin-codes.ts";
import { type Quota, type QuotaEntity, type QuotaKey, quotaEntityKey } from "../../proto/security/quota.ts";
import { brokerError, ClientError } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import type { AdminCalls } from "./admin-calls.ts";
import { checkFields, inRequests } from "./security-input.ts";

/** Changes to the quotas of one entity. Limits that are not named stay as they are. */
export interface QuotaChange {
  readonly entity: QuotaEntity;
  readonly set?: Quota["limits"];
  readonly delete?: readonly QuotaKey[];
}

function checkEntity(what: string, entity: QuotaEntity): void {
  checkFields(`${what}: the entity`, entity, [...entityFields.values()]);
  for (const [field, name] of Object.entries(entity)) {
    if (name === undefined || name === null || typeof name === "string") continue;
    const text = `${what}: ${field} is ${quote(name)}; it should be a string, or null for the default`;
    throw new ClientError("INVALID_OPTION", text);
  }
}

export async function describeQuotas(calls: AdminCalls, filter: QuotaEntity): Promise<Quota[]> {
  const what = "describe quotas";
  checkEntity(what, filter);
  const components = entityToParts(filter).map(({ entityType, entityName: match }) => {
    return { entityType, matchType: quotaMatchTypes[match === null ? "default" : "exact"], match };
  });
  return await calls.retry(what, async () => {
    const response = await calls.toController(apis.DescribeClientQuotas, { components, strict: false });
    if (response.errorCode !== ErrorCode.NONE)
      throw brokerError(what, response.errorCode, response.errorMessage);
    const quotas = (response.entries ?? []).map(({ entity: parts, values }): Quota => {
      const entity = entityFromParts(parts);
      if (typeof entity === "string") throw new ClientError("MALFORMED_ANSWER", `${what}: ${entity}`);
      const known = values.filter(({ key }) => isQuotaKey(key));
      return { entity, limits: Object.fromEntries(known.map(({ key, value }) => [key, value])) };
    });
    return quotas.sort((one, other) => compareText(quotaEntityKey(one.entity), quotaEntityKey(other.entity)));
  });
}

export async function alterQuotas(
  calls: AdminCalls,
  changes: readonly QuotaChange[],
  { validateOnly = false }: { readonly validateOnly?: boolean },
): Promise<void> {
  const what = "alter quotas";
  const all = changes.map((change) => {
    checkFields(`${what}: a change`, change, ["entity", "set", "delete"]);
    checkEntity(what, change.entity);
    const set = Object.entries(change.set ?? {}).map(([key, value]) => {
      if (typeof value === "number") return { key, value, remove: false };
      throw new ClientError("INVALID_OPTION", `${what}: ${key} is ${quote(value)}; it should be a number`);
    });
    const removed = (change.delete ?? []).map((key) => ({ key, value: 0, remove: true }));
    return { entity: entityToParts(change.entity), ops: [...set, ...removed] };
  });
  for (const entries of inRequests(all)) {
    await calls.retry(what, async () => {
      const response = await calls.toController(apis.AlterClientQuotas, { entries, validateOnly });
      const refused = response.entries.find(({ errorCode }) => errorCode !== ErrorCode.NONE);
      if (refused === undefined) return;
      const parts = refused.entity.map(({ entityType, entityName }) =>
        entityName === null ? `the default ${entityType}` : `${entityType} ${quote(entityName)}`,
      );
      const action = parts.length === 0 ? what : `alter the quotas of ${parts.join(" and ")}`;
      throw brokerError(action, refused.errorCode, refused.errorMessage);
    });
  }
}
