// core: checks and splits the input of admin calls about ACLs, users and quotas.
import { limits } from "../../base/limits.ts";
import { isObject } from "../../base/objects.ts";
import { ClientError } from "../errors.ts";

/** Throws ClientError INVALID_OPTION. It never quotes a value, which may be a password. */
export function checkFields(subject: string, given: unknown, known: readonly string[]): void {
  const fields = known.join(", ");
  if (!isObject(given))
    throw new ClientError("INVALID_OPTION", `${subject} should be an object; its fields are ${fields}`);
  const unknown = Object.keys(given).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const text = `${subject} has the unknown field ${JSON.stringify(unknown)}; its fields are ${fields}`;
  throw new ClientError("INVALID_OPTION", text);
}

/** Splits changes into lists that each fit one request. Kafka has the same limit. */
export function* inRequests<T>(items: readonly T[]): Generator<readonly T[]> {
  const size = limits.securityChangesPerRequestMax;
  for (let start = 0; start < items.length; start += size) yield items.slice(start, start + size);
}
