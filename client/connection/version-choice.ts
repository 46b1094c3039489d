// core: chooses the version of a request.
import type { ApiDefinition } from "../../proto/kafka/apis.ts";
import type { VersionRange } from "../../proto/kafka/schema.ts";
import { ClientError } from "../errors.ts";

/** What a broker returned for ApiVersions, by API key. */
export type BrokerVersions = ReadonlyMap<number, VersionRange>;

/** Older versions lack fields that the client needs. */
const lowestVersions: Readonly<Record<string, number>> = {
  Produce: 3,
  Fetch: 4,
  ListOffsets: 1,
  Metadata: 4,
  SaslHandshake: 1,
};

/** The highest version that client, broker and caller allow. Throws ClientError UNSUPPORTED_BY_BROKER. */
export function chooseVersion(
  versions: BrokerVersions,
  api: ApiDefinition,
  allowed: Partial<VersionRange> = {},
): number {
  const min = Math.max(api.request.versions.min, lowestVersions[api.name] ?? 0, allowed.min ?? 0);
  const max = Math.min(api.request.versions.max, allowed.max ?? Number.POSITIVE_INFINITY);
  const offered = versions.get(api.key);
  if (offered === undefined) {
    throw new ClientError("UNSUPPORTED_BY_BROKER", `${api.name}: the broker does not support this request`);
  }
  const version = Math.min(max, offered.max);
  if (version < min || version < offered.min) {
    throw new ClientError(
      "UNSUPPORTED_BY_BROKER",
      `${api.name}: the broker supports versions ${offered.min} to ${offered.max}, ` +
        `but the client needs ${min} to ${max}`,
    );
  }
  return version;
}
