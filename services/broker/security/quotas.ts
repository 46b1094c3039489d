// shell: DescribeClientQuotas and AlterClientQuotas.
//
// Source: KIP-546
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import { apis, type RequestOf, type ResponseOf } from "../../../proto/kafka/apis.ts";
import {
  entityFields,
  entityFromParts,
  entityToParts,
  quotaMatchTypes,
} from "../../../proto/security/admin-codes.ts";
import { type QuotaEntity, quotaKeys } from "../../../proto/security/quota.ts";
import type { BrokerDeps } from "../deps.ts";
import { commitChange } from "./commit-change.ts";

type Component = RequestOf<"DescribeClientQuotas">["components"][number];

export function handleDescribeQuotas(
  { metadata }: BrokerDeps,
  { components, strict }: RequestOf<"DescribeClientQuotas">,
): ResponseOf<"DescribeClientQuotas"> {
  checkFilter(components);
  const entries = [...metadata.image.quotas.values()]
    .filter(({ entity }) => components.every((component) => matches(entity, component)))
    .map(({ entity, limits }) => ({
      entity: entityToParts(entity),
      values: quotaKeys.flatMap((key) => (limits[key] === undefined ? [] : { key, value: limits[key] })),
    }))
    .filter(({ entity }) => !strict || entity.length === components.length);
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null, entries };
}

function checkFilter(components: readonly Component[]): void {
  const entity = entityFromParts(components.map(({ entityType }) => ({ entityType, entityName: null })));
  if (typeof entity === "string") {
    // Kafka's code for an entity type that a newer release might know.
    const isUnknown = components.some(({ entityType }) => entityType !== "" && !entityFields.has(entityType));
    throw new BrokerError(isUnknown ? "UNSUPPORTED_VERSION" : "INVALID_REQUEST", entity);
  }
  if (entity.ip !== undefined && components.length > 1)
    throw new BrokerError("INVALID_REQUEST", "an IP address cannot be combined with a user or a client id");
  for (const { entityType, matchType, match } of components) {
    const isKnown = Object.values<number>(quotaMatchTypes).includes(matchType);
    if (isKnown && (matchType === quotaMatchTypes.exact) === (match !== null)) continue;
    const text = `the filter for ${entityType} must have match type 0 with a name, or 1 or 2 without one`;
    throw new BrokerError("INVALID_REQUEST", text);
  }
}

function matches(entity: QuotaEntity, { entityType, matchType, match }: Component): boolean {
  const name = entity[entityFields.get(entityType)!];
  return matchType === quotaMatchTypes.any ? name !== undefined : name === match;
}

export async function handleAlterQuotas(
  deps: BrokerDeps,
  request: RequestOf<"AlterClientQuotas">,
  context: RequestContext,
): Promise<ResponseOf<"AlterClientQuotas">> {
  return (await commitChange(deps, apis.AlterClientQuotas, request, context)).response;
}
