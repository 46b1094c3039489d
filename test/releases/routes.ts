// test: finds the HTTP routes in a release's sources, and asks running servers whether they have them. A
// route is "SERVER METHOD PATH". The console's API is not listed, because only its own pages call it.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";

const inTable = /["`](?<method>GET|POST|PUT|PATCH|DELETE) (?<path>(?:\/|\$\{one\})[^"`\s]*)["`]\]?:/g;

/** Where each server declares its routes, and how it words the response to a path that it does not have. */
const servers = {
  broker: { files: "services/http/*.ts", route: /case "(?<path>\/[^"]*)":/g, unknown: /the paths are/ },
  connect: { files: "connect/**/*.ts", route: inTable, unknown: /HTTP 404 Not Found/ },
  registry: { files: "registry/core/routes.ts", route: inTable, unknown: /has no path/ },
};

export type Server = keyof typeof servers;

export function routesIn(tree: string): string[] {
  const routes = Object.entries(servers).flatMap(([server, { files, route }]) =>
    globSync(files, { cwd: tree })
      .filter((file) => !file.endsWith(".test.ts"))
      .flatMap((file) => [...readFileSync(join(tree, file), "utf8").matchAll(route)])
      .map(({ groups }) => `${server} ${groups!.method ?? "GET"} ${groups!.path}`),
  );
  return [...new Set(routes.map((route) => route.replace(/\$\{one\}/, "/connectors/:name")))].sort();
}

/** Every parameter is 1, which names nothing that exists. A client error still shows the route. */
export async function missingRoutes(routes: readonly string[], urls: Record<Server, string>) {
  const missing: string[] = [];
  for (const route of routes) {
    const [server, method, path] = route.split(" ") as [Server, string, string];
    const response = await fetch(urls[server] + path.replace(/\/(:\w+|[A-Z])(?=\/|$)/g, "/1"), {
      method,
      ...(method !== "GET" && { headers: { "content-type": "application/json" }, body: "{}" }),
    });
    const { status } = response;
    if (
      status === 405 ||
      status === 500 ||
      (status === 404 && servers[server].unknown.test(await response.text()))
    )
      missing.push(route);
    // The timeline's stream never ends.
    if (!response.bodyUsed) await response.body?.cancel();
  }
  return missing;
}
