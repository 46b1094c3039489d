// core: AlterClientQuotas. The changes to one entity are made together or not at all, and can be repeated.
//
// Sources: KIP-546, KIP-612; Kafka, ClientQuotaControlManager
import { duplicatesOf } from "../../base/duplicates.ts";
import type { RequestOf, ResponseOf } from "../../proto/kafka/apis.ts";
import { entityFromParts, entityToParts, isQuotaKey } from "../../proto/security/admin-codes.ts";
import { canonicalAddress } from "../../proto/security/host-address.ts";
import { type QuotaEntity, type QuotaKey, quotaEntityKey, quotaKeys } from "../../proto/security/quota.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { NewRecord } from "../metadata/records.ts";
import { additionProblem, errorFields, invalid, lengthProblem, sizeProblem } from "./security-checks.ts";
import { type ApiError, type ControllerDecision, isApiError } from "./settings.ts";

type Entry = RequestOf<"AlterClientQuotas">["entries"][number];

const ipKey: QuotaKey = "connection_creation_rate";
const fractionalKeys: readonly QuotaKey[] = ["request_percentage", "controller_mutation_rate"];

export function decideAlterQuotas(
  image: MetadataImage,
  request: RequestOf<"AlterClientQuotas">,
): ControllerDecision<ResponseOf<"AlterClientQuotas">> {
  const tooMany = sizeProblem(request.entries.length, "entities");
  const entities = request.entries.map(validEntity);
  const duplicates = duplicatesOf(entities.flatMap((one) => (isApiError(one) ? [] : quotaEntityKey(one))));
  const records: NewRecord[] = [];
  let count = image.quotas.size;
  const alter = (entity: QuotaEntity | ApiError, ops: Entry["ops"]): ApiError | null => {
    if (isApiError(entity)) return entity;
    const entityKey = quotaEntityKey(entity);
    if (duplicates.has(entityKey)) return invalid("the request names this entity twice");
    const problem = opsProblem(entity, ops);
    if (problem !== null) return problem;
    const before: Partial<Record<string, number>> | undefined = image.quotas.get(entityKey)?.limits;
    const changes = ops.filter(({ key, value, remove }) => before?.[key] !== (remove ? undefined : value));
    if (before === undefined && changes.length > 0) {
      const refusal = additionProblem(image, "quotas", count++);
      if (refusal !== null) return refusal;
    }
    for (const change of changes)
      records.push({ type: "ClientQuota", entity: entityToParts(entity), ...change });
    return null;
  };
  const entries = request.entries.map(({ entity, ops }, index) => ({
    entity,
    ...errorFields(tooMany ?? alter(entities[index]!, ops)),
  }));
  return { records: request.validateOnly ? [] : records, reply: { throttleTimeMs: 0, entries } };
}

function validEntity({ entity: parts }: Entry): QuotaEntity | ApiError {
  const entity = entityFromParts(parts);
  if (typeof entity === "string") return invalid(entity);
  if (parts.length === 0) return invalid("the entity is empty; name a user, a client id or an IP address");
  for (const { entityType, entityName } of parts) {
    const tooLong = lengthProblem(entityType, entityName ?? "");
    if (tooLong !== null) return tooLong;
  }
  const { ip } = entity;
  if (ip === undefined) return entity;
  if (parts.length > 1) return invalid("an IP address cannot be combined with a user or a client id");
  if (ip === null || canonicalAddress(ip) !== null) return entity;
  return invalid(`${JSON.stringify(ip.slice(0, 80))} is not an IP address`);
}

function opsProblem(entity: QuotaEntity, ops: Entry["ops"]): ApiError | null {
  const allowed = quotaKeys.filter((key) => (key === ipKey) === (entity.ip !== undefined));
  for (const { key, value, remove } of ops) {
    if (!isQuotaKey(key) || !allowed.includes(key)) {
      const subject = entity.ip === undefined ? "users and client ids" : "IP addresses";
      const name = JSON.stringify(key.slice(0, 80));
      return invalid(`${name} is not a quota of ${subject}; use ${allowed.join(", ")}`);
    }
    if (remove) continue;
    if (!(value > 0 && Number.isFinite(value)))
      return invalid(`${key} is ${value}; it must be a number greater than 0, or be removed`);
    if (!Number.isInteger(value) && !fractionalKeys.includes(key))
      return invalid(`${key} is ${value}; it must be a whole number`);
  }
  const [twice] = duplicatesOf(ops.map(({ key }) => key));
  return twice === undefined ? null : invalid(`the request changes ${twice} twice for this entity`);
}
