// test: OpenSearch from Maven Central. This distribution has no security plugin, and therefore no accounts.

import { execFileSync } from "node:child_process";
import { cpSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { freePort } from "../../../base/real/free-ports.ts";
import { parseJson } from "../../../connect/data/json-text.ts";
import { until } from "../../support/until.ts";
import { giveAway, install, ServerProcess, serverFolder, unprivileged } from "./server.ts";

const opensearch = install("opensearch");
export const missingOpensearch: string | null = opensearch.missing;

export interface SearchServer extends AsyncDisposable {
  readonly port: number;
  readonly url: string;
  /** Returns the parsed response, with exact numbers. Throws unless the status is 2xx. */
  request<T = unknown>(method: string, path: string, body?: unknown): Promise<T>;
  /** The sources of all documents, by id. Empty if the index does not exist. */
  documents(index: string): Promise<Map<string, unknown>>;
}

function javaHome(): string {
  const java = execFileSync("sh", ["-c", "command -v java"], { encoding: "utf8" }).trim();
  return dirname(dirname(realpathSync(java)));
}

export async function startOpensearch(): Promise<SearchServer> {
  const folder = serverFolder();
  // The unprivileged user may be unable to read the cache.
  cpSync(join(opensearch.folder, "opensearch"), folder, { recursive: true });
  giveAway(folder);
  const port = await freePort();
  const settings = [
    ...["discovery.type=single-node", "network.host=127.0.0.1", `http.port=${port}`, "transport.port=0"],
    "cluster.routing.allocation.disk.threshold_enabled=false",
  ];
  const env = {
    OPENSEARCH_JAVA_HOME: javaHome(),
    OPENSEARCH_JAVA_OPTS: "-Xms384m -Xmx384m -XX:TieredStopAtLevel=1",
    OPENSEARCH_TMPDIR: folder,
  };
  const args = [join(folder, "bin/opensearch"), ...settings.map((setting) => `-E${setting}`)];
  const server = new ServerProcess("bash", args, { ...unprivileged, cwd: folder, env });
  const url = `http://127.0.0.1:${port}`;
  const request = async <T>(method: string, path: string, body?: unknown): Promise<T> => {
    const headers = { "content-type": "application/json" };
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) ?? null });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return parseJson(text) as T;
  };
  const search = async (index: string): Promise<Map<string, unknown>> => {
    type Found = { hits: { hits: { _id: string; _source: unknown }[] } };
    await request("POST", `/${index}/_refresh?ignore_unavailable=true`);
    const { hits } = await request<Found>("GET", `/${index}/_search?size=10000&ignore_unavailable=true`);
    return new Map(hits.hits.map(({ _id, _source }) => [_id, _source]));
  };
  await server.until(() => request("GET", "/_cluster/health?wait_for_status=yellow"));
  return {
    port,
    url,
    request,
    // A new index answers 503 until its shard has started.
    documents: (index) => until(`${index} can be searched`, () => search(index), { retriesErrors: true }),
    [Symbol.asyncDispose]: () => server.remove(folder),
  };
}
