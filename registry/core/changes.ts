// core: describes a change of the registry for the audit log. Schemas, and the rules and metadata in configs,
// are left out: they can be large, or hold secrets.
import type { RegistryRequest, RegistryResponse } from "./exchange.ts";
import { flag } from "./route-context.ts";
import { readCall } from "./routes.ts";

/** In the audit log and the metric of denials. */
export const registryApi = "SchemaRegistry";

export interface RegistryChange {
  /** The method and path. It is built from the route, since a caller can pad the path that it sends. */
  readonly what: string;
  /** Such as the id and version of a new schema. */
  readonly result: string;
}

/** For a request that has written records. `response` is null if it is not known whether they are stored. */
export function describeChange(request: RegistryRequest, response: RegistryResponse | null): RegistryChange {
  const call = readCall(request);
  const path = call.route.replace(/\b[SV]\b/g, (part) => (part === "S" ? call.subject : `${call.version}`));
  const flags = ["permanent", "force"].filter((name) => flag(call, name)).map((name) => `${name}=true`);
  return {
    what: flags.length === 0 ? path : `${path}?${flags.join("&")}`,
    result: response === null ? "unknown: the change may still take effect" : resultOf(request, response),
  };
}

function resultOf({ method }: RegistryRequest, { body }: RegistryResponse): string {
  const json: unknown = JSON.parse(body);
  if (typeof json === "number" || Array.isArray(json)) return `deleted version ${[json].flat().join(", ")}`;
  if (method === "DELETE") return "reset";
  const fields = json as Record<string, unknown>;
  const shown = ["id", "version", "compatibility", "mode"].filter((name) =>
    /^(number|string)$/.test(typeof fields[name]),
  );
  return shown.map((name) => `${name} ${fields[name]}`).join(", ");
}
