// test: what the console's security tests share: its routes, raw requests, and servers that record calls.
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type RequestListener, request } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { Admin } from "../../client/index.ts";
import { createApi } from "../../tools/console/server/api.ts";
import { ConsoleContext } from "../../tools/console/server/context.ts";
import { tokenHeader } from "../../tools/console/server/guard.ts";
import type { ConsoleOptions } from "../../tools/console/server/options.ts";

export interface Route {
  readonly method: string;
  readonly path: string;
}

/** From the app itself, so that a new route is covered without a change to the tests. */
export async function allRoutes(options: ConsoleOptions): Promise<Route[]> {
  const context = new ConsoleContext(options);
  const routes = createApi(context).routes.filter(({ path }) => !path.endsWith("/*"));
  await context.close();
  return [...new Map(routes.map(({ method, path }) => [method + path, { method, path }])).values()];
}

export interface HttpResult {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** Unlike `fetch`, it sends any Host and any path. A header that is undefined is left out. */
export async function send(
  { url, token }: { readonly url: string; readonly token: string },
  { method, path }: Route,
  given: Readonly<Record<string, string | undefined>> = {},
  json: unknown = {},
): Promise<HttpResult> {
  const all = Object.entries({ [tokenHeader]: token, "content-type": "application/json", ...given });
  const headers = Object.fromEntries(all.filter(([, value]) => value !== undefined));
  const sent = request(url, { method, path, headers, agent: false });
  sent.end(method === "POST" ? JSON.stringify(json) : undefined);
  const [response] = await once(sent, "response");
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

/**
 * Calls every route that only reads, about the topic, group, application or connector `name` and broker 1.
 * Returns the bodies by path. Throws if a GET route accepts none of the queries: add one that it does.
 */
export async function readEverything(
  target: Parameters<typeof send>[0],
  routes: readonly Route[],
  name: string,
): Promise<Map<string, string>> {
  const about = { method: "GET", path: `/api/topics/one?name=${name}` };
  const topicId = /"topicId":"([^"]+)"/.exec((await send(target, about)).body)?.[1] ?? "none";
  const queries = [
    "",
    `name=${name}`,
    `name=${name}&version=1`,
    "id=1",
    "internal=true",
    "spanMs=900000",
    "startedMs=1",
    "type=broker&name=1",
    `type=topic&name=${name}`,
    `topic=${name}`,
    `topic=${name}&topicId=${encodeURIComponent(topicId)}&partition=0&offset=0`,
    `principal=${name}&operation=read&resource=topic:${name}`,
  ];
  const bodies = [{ names: [name] }, { group: name }, { topic: name }];
  const found = new Map<string, string>();
  for (const { method, path } of routes) {
    // A live view does not end.
    if (method === "POST" && (!path.startsWith("/api/read/") || path.endsWith("/follow"))) continue;
    const responses = await Promise.all(
      method === "GET"
        ? queries.map((query) => send(target, { method, path: `${path}?${query}` }))
        : bodies.map((body) => send(target, { method, path }, {}, body)),
    );
    if (method === "GET" && responses.every(({ status }) => status === 400))
      throw new Error(`no query fits ${path}: ${responses[0]!.body}`);
    found.set(path, responses.map(({ body }) => body).join("\n"));
  }
  return found;
}

/** The routes whose answers contain `word`, each with the text around it. */
export function mentions(found: ReadonlyMap<string, string>, word: string): string[] {
  return [...found].flatMap(([path, body]) => {
    const at = body.indexOf(word);
    return at < 0 ? [] : `${path}: ${body.slice(Math.max(0, at - 100), at + 60)}`;
  });
}

/** Topics and groups named "shown" and "hidden". Each group has offsets in both topics. */
export async function shownAndHidden(admin: Admin): Promise<void> {
  const names = ["shown", "hidden"];
  await admin.createTopics(names.map((name) => ({ name, partitions: 1 })));
  const offsets = names.map((topic) => ({ topic, partition: 0, offset: 0 }));
  for (const group of names) await admin.alterGroupOffsets(group, offsets);
}

export interface Recorder extends AsyncDisposable {
  /** HOST:PORT */
  readonly address: string;
  readonly calls: readonly { readonly url: string; readonly authorization: string | undefined }[];
}

export async function recorder(
  respond: RequestListener = (_, response) => response.end("{}"),
): Promise<Recorder> {
  const calls: Recorder["calls"][number][] = [];
  const server = createServer((incoming, response) => {
    calls.push({ url: incoming.url!, authorization: incoming.headers.authorization });
    respond(incoming, response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    calls,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await server[Symbol.asyncDispose]();
    },
  };
}
