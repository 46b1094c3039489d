// shell: records who has asked the REST API for a change. Nothing of a request's body is recorded but a
// connector's name, since even the name of an option can hold a secret.
//
// A request that fails may have made a part of its change, so it is recorded too, with its status. A worker
// that forwards a request records it, and so does the one that gets it: only the first knows the caller's
// address, but the second cannot tell a forwarded request from one that claims to be.
import { logAudit } from "../../base/audit-line.ts";
import type { Log } from "../../base/ports/log.ts";
import { isObject } from "../data/schema.ts";
import { type ApiRequest, apiErrorOf, type Routes } from "./api-error.ts";

/** They only read, although their method is not GET. */
const checks = ["PUT /connector-plugins/:name/config/validate", "POST /ottla/connectors/:name/differences"];

/** `log` must not be subject to /admin/loggers, or be shown to readers. */
export function audited(routes: Routes, log: Log): Routes {
  const recording =
    (route: string, handle: Routes[string]): Routes[string] =>
    async (request) => {
      let status = 500;
      try {
        const response = await handle(request);
        status = response.status;
        return response;
      } catch (error) {
        status = apiErrorOf(error).status;
        throw error;
      } finally {
        logAudit(log, {
          kind: "change",
          ...request.sender,
          api: "Connect",
          ...describe(route, request),
          status,
        });
      }
    };
  return Object.fromEntries(
    Object.entries(routes).map(([route, handle]) => [
      route,
      route.startsWith("GET ") || checks.includes(route) ? handle : recording(route, handle),
    ]),
  );
}

function describe(route: string, { params, query, body }: ApiRequest): object {
  const name = params.name ?? (isObject(body) ? body.name : undefined);
  return {
    what: route.replace(/:(\w+)/g, (_, part: string) => params[part]!),
    ...(route.includes("/connectors") && typeof name === "string" && { connector: name.trim() }),
    ...(query.has("forward") && { forwarded: true }),
  };
}
