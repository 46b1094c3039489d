// test: Hadoop's name node and data node from Maven Central, with permissions checked.

import { userInfo } from "node:os";
import { freePort } from "../../../base/real/free-ports.ts";
import { install, ServerProcess, serverFolder } from "./server.ts";

const hadoop = install("hdfs");
export const missingHdfs: string | null = hadoop.missing;

export interface HdfsServer extends AsyncDisposable {
  /** Of WebHDFS on the name node, which redirects reads and writes to the data node. */
  readonly port: number;
  readonly url: string;
  /** A WebHDFS request as the superuser, such as `request("PUT", "/a", "op=MKDIRS")`. Throws unless 2xx. */
  request(method: string, path: string, query: string): Promise<Response>;
  /** Creates a folder that belongs to the ordinary user `writer`, and returns its path. */
  createFolder(path?: string): Promise<string>;
  /** The contents of all files below a folder, by their full paths. `isWanted` filters all names. */
  files(folder: string, isWanted?: (name: string) => boolean): Promise<Map<string, Buffer>>;
  setSafeMode(isOn: boolean): Promise<void>;
}

interface Listing {
  readonly FileStatuses: { readonly FileStatus: readonly { pathSuffix: string; type: string }[] };
}

export async function startHdfs(): Promise<HdfsServer> {
  const folder = serverFolder();
  const [rpcPort, port] = await Promise.all([freePort(), freePort()]);
  const args = [
    ...["-Xmx384m", "-XX:TieredStopAtLevel=1", "--add-opens=java.base/java.lang=ALL-UNNAMED"],
    ...[`-Djava.io.tmpdir=${folder}`, "-cp", `${hadoop.folder}/classes:${hadoop.folder}/jars/*`],
    ...["SingleNode", folder, String(rpcPort), String(port)],
  ];
  const server = new ServerProcess("java", args, { cwd: folder });
  await server.until(() => /^ready$/m.test(server.output));
  const url = `http://127.0.0.1:${port}`;
  const request: HdfsServer["request"] = async (method, path, query) => {
    const escaped = path.split("/").map(encodeURIComponent).join("/");
    const target = `${url}/webhdfs/v1${escaped}?${query}&user.name=${userInfo().username}`;
    const response = await fetch(target, { method });
    if (!response.ok)
      throw new Error(`${method} ${path}?${query}: ${response.status} ${await response.text()}`);
    return response;
  };
  const files: HdfsServer["files"] = async (parent, isWanted = () => true) => {
    const found = new Map<string, Buffer>();
    const listing = (await (await request("GET", parent, "op=LISTSTATUS")).json()) as Listing;
    for (const { pathSuffix, type } of listing.FileStatuses.FileStatus) {
      if (!isWanted(pathSuffix)) continue;
      const path = `${parent}/${pathSuffix}`;
      if (type === "FILE")
        found.set(path, Buffer.from(await (await request("GET", path, "op=OPEN")).bytes()));
      else for (const [inner, bytes] of await files(path, isWanted)) found.set(inner, bytes);
    }
    return found;
  };
  let folders = 0;
  return {
    port,
    url,
    request,
    files,
    async createFolder(path = `/lake${++folders}`) {
      await request("PUT", path, "op=MKDIRS");
      await request("PUT", path, "op=SETOWNER&owner=writer&group=writer");
      return path;
    },
    async setSafeMode(isOn) {
      const action = isOn ? "SAFEMODE_ENTER" : "SAFEMODE_LEAVE";
      server.output = "";
      server.child.stdin!.write(`${action}\n`);
      await server.until(() => server.output.includes(action));
    },
    [Symbol.asyncDispose]: () => server.remove(folder),
  };
}
