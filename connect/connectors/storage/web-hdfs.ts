// Stores files in HDFS through the WebHDFS API of a NameNode or of HttpFS. It uses node:http,
// because a DataNode sends an unsolicited "100 Continue", which fetch treats as an error.
import { randomUUID } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { unescape as unescaped } from "node:querystring";
import { buffer } from "node:stream/consumers";
import { ConfigError, fullMessage, isTransient, orElse, RetriableError } from "../../errors.ts";
import type { OutputFile } from "./file-layout.ts";
import type { FileStore, StoredFile } from "./storage-writer.ts";

// An import would also load the lazy exports (fetch and WebSockets), which take megabytes in every task.
const http = process.getBuiltinModule("node:http");
const https = process.getBuiltinModule("node:https");

export interface HdfsAddress {
  /** The WebHDFS servers, such as http://host:9870. One of them is the active NameNode. */
  readonly origins: readonly string[];
  /** The folder that holds all files, with a slash at both ends. */
  readonly folder: string;
}

const schemes = new Map([
  ["http:", "http:"],
  ["https:", "https:"],
  ["hdfs:", "http:"],
  ["webhdfs:", "http:"],
  ["swebhdfs:", "https:"],
]);

/** Reads a list of URLs. Throws a ConfigError about `option`, which never shows a URL's password. */
export function hdfsAddress(urls: string, option: string): HdfsAddress {
  const servers = urls.split(",").map((given) => {
    const url = URL.parse(given.trim());
    const scheme = schemes.get(url?.protocol ?? "");
    if (url === null || scheme === undefined || url.hostname === "") {
      throw new ConfigError(`${option} should look like http://HOST:9870 or hdfs://HOST:8020.`, option);
    }
    if (url.username !== "" || url.password !== "" || url.search !== "") {
      throw new ConfigError(`${option} cannot have credentials or parameters. Use hdfs.user.`, option);
    }
    // The port of an hdfs: URL is that of Hadoop's own protocol.
    const isDefault = url.protocol === "hdfs:" || (url.protocol !== scheme && url.port === "");
    const host = isDefault ? `${url.hostname}:${scheme === "http:" ? 9870 : 9871}` : url.host;
    const path = unescaped(url.pathname).replace(/^\/webhdfs\/v1(?=\/|$)/, "");
    return { origin: `${scheme}//${host}`, folder: `${path}/`.replace(/\/+/g, "/") };
  });
  const { folder } = servers[0]!;
  if (servers.some((server) => server.folder !== folder)) {
    throw new ConfigError(`All URLs in ${option} should have the same path.`, option);
  }
  return { origins: servers.map(({ origin }) => origin), folder };
}

interface Response {
  readonly status: number;
  readonly location: string | undefined;
  readonly body: Buffer;
}

/** An error response. `exception` is the simple name of the Java class. */
class HdfsError extends Error {
  readonly status: number;
  readonly exception: string;

  constructor({ status, body }: Response) {
    const remote = jsonOf<{ RemoteException: { exception?: string; message?: string } }>(
      body,
    ).RemoteException;
    const detail = String(remote?.message ?? body.toString("utf8", 0, 2_000)).split(/\n\s*at /)[0]!;
    const advice =
      status === 401 ? " Kerberos is not supported; for simple authentication, set hdfs.user." : "";
    const text = detail.replace(/[\s\p{Cc}]+/gu, " ").trim();
    super(`${status} ${remote?.exception ?? http.STATUS_CODES[status]}: ${text.slice(0, 400)}${advice}`);
    this.status = status;
    this.exception = remote?.exception ?? "";
  }

  /** A DataNode wraps the NameNode's exceptions, so their names may be only in the message. */
  get isTransient(): boolean {
    return (
      [408, 429, 500, 502, 503, 504].includes(this.status) ||
      transientTexts.some((text) => this.message.includes(text))
    );
  }
}

const transientTexts = [
  "SafeModeException",
  "in safe mode",
  "StandbyException",
  "RetriableException",
  "still in startup mode",
  "Failed to find datanode",
  "could only be written to",
];

function jsonOf<T>(body: Buffer): Partial<T> {
  return orElse(() => JSON.parse(body.toString()), null) ?? {};
}

const idleTimeoutMs = 60_000;

export class WebHdfsStore implements FileStore {
  readonly root: string;
  readonly #origins: readonly string[];
  readonly #user: string | null;
  readonly #signal: AbortSignal;
  readonly #agents = {
    http: new http.Agent({ keepAlive: true }),
    https: new https.Agent({ keepAlive: true }),
  };
  /** The index of the server that last responded as the active one. */
  #active = 0;

  constructor({ origins, folder }: HdfsAddress, user: string | null, signal: AbortSignal) {
    this.root = folder;
    this.#origins = origins;
    this.#user = user;
    this.#signal = signal;
  }

  #pathOf(name: string): string {
    return `${this.root}${name}`.replace(/\/+/g, "/");
  }

  async stat(name: string): Promise<StoredFile | null> {
    const path = this.#pathOf(name);
    try {
      const { body } = await this.#call("GET", path, { op: "GETFILESTATUS" });
      const found = jsonOf<{ FileStatus: { length: number } }>(body).FileStatus;
      return found === undefined ? null : { size: found.length };
    } catch (error) {
      if (error instanceof HdfsError && error.exception === "FileNotFoundException") return null;
      throw described(`look up ${path}`, error);
    }
  }

  async list({ prefix }: OutputFile): Promise<string[]> {
    const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    try {
      const { body } = await this.#call("GET", this.#pathOf(folder), { op: "LISTSTATUS" });
      const found = jsonOf<{ FileStatuses: { FileStatus: { pathSuffix: string }[] } }>(body).FileStatuses;
      const names = (found?.FileStatus ?? []).map(({ pathSuffix }) => folder + pathSuffix);
      return names.filter((name) => name.startsWith(prefix));
    } catch (error) {
      if (error instanceof HdfsError && error.exception === "FileNotFoundException") return [];
      throw described(`list ${this.#pathOf(folder)}`, error);
    }
  }

  async read(name: string): Promise<Uint8Array> {
    const path = this.#pathOf(name);
    try {
      const response = await this.#call("GET", path, { op: "OPEN" });
      return (response.location === undefined ? response : await this.#send("GET", response.location)).body;
    } catch (error) {
      throw described(`read ${path}`, error);
    }
  }

  /**
   * Each attempt has its own temporary file, so a task that has lost its partition cannot truncate its
   * successor's. They share a hidden folder, and deleting that also removes what a crash left behind.
   */
  async write({ name }: OutputFile, content: Uint8Array, mayReplace: boolean): Promise<boolean> {
    const path = this.#pathOf(name);
    const folder = path.replace(/[^/]+$/, (last) => `_tmp_${last}`);
    const temporary = `${folder}/${randomUUID()}`;
    const clear = (): Promise<unknown> => this.#call("DELETE", folder, { op: "DELETE", recursive: "true" });
    try {
      await this.#create(temporary, content).catch(async (error) => {
        if (!/ParentNotDirectory|is not a directory/.test(fullMessage(error))) throw error;
        // A temporary file has the name of the folder.
        await clear();
        await this.#create(temporary, content);
      });
      const isRenamed = await this.#rename(temporary, path, mayReplace);
      await clear();
      if (isRenamed || (!mayReplace && (await this.stat(name)) !== null)) return isRenamed;
      throw new Error(`the server refused to rename ${temporary}`);
    } catch (error) {
      // The next attempt clears the folder too, so a failure here is not worth reporting.
      if (error instanceof HdfsError) await clear().catch(() => {});
      throw described(`write ${path}`, error);
    }
  }

  async #create(path: string, content: Uint8Array): Promise<void> {
    const { location, status } = await this.#call("PUT", path, { op: "CREATE", overwrite: "true" });
    if (location === undefined)
      throw new Error(`the server responded with ${status} instead of naming a DataNode`);
    const response = await this.#send("PUT", location, content);
    if (response.status !== 201) throw new HdfsError(response);
  }

  async #rename(path: string, destination: string, mayReplace: boolean): Promise<boolean> {
    // A NameNode replaces the destination atomically and sends no body. HttpFS ignores the option, and
    // reports any failure as 200 with false.
    const rename = async (): Promise<boolean> => {
      const options = mayReplace ? { renameoptions: "OVERWRITE" } : {};
      const { body } = await this.#call("PUT", path, { op: "RENAME", destination, ...options });
      return body.length === 0 || jsonOf<{ boolean: boolean }>(body).boolean === true;
    };
    if (await rename()) return true;
    if (!mayReplace) return false;
    // Throws if it is the source that is missing.
    await this.#call("GET", path, { op: "GETFILESTATUS" });
    await this.#call("DELETE", destination, { op: "DELETE" });
    return await rename();
  }

  /** Sends an operation to the active NameNode. */
  async #call(method: string, path: string, parameters: Readonly<Record<string, string>>): Promise<Response> {
    const all = Object.entries({ ...parameters, ...(this.#user ? { "user.name": this.#user } : {}) });
    const query = all.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join("&");
    const target = `/webhdfs/v1${path.split("/").map(encodeURIComponent).join("/")}?${query}`;
    const first = this.#active;
    for (let tried = 1; ; tried++) {
      const index = (first + tried - 1) % this.#origins.length;
      const origin = this.#origins[index]!;
      try {
        const response = await this.#send(method, origin + target);
        const isRedirected = response.location !== undefined;
        if (isRedirected && parameters.op !== "CREATE" && parameters.op !== "OPEN")
          throw new HdfsError(response);
        if (origin.startsWith("https:") && response.location?.startsWith("http:")) {
          throw new Error("the NameNode redirects from HTTPS to a DataNode without TLS");
        }
        this.#active = index;
        return response;
      } catch (error) {
        const isStandby = error instanceof HdfsError && error.exception === "StandbyException";
        if (error instanceof HdfsError && !isStandby) this.#active = index;
        if (tried === this.#origins.length || !(isStandby || isTransient(error))) throw error;
      }
    }
  }

  /** Throws unless the response is a success or a 307 redirect, which alone has a `location`. */
  async #send(method: string, url: string, content?: Uint8Array): Promise<Response> {
    const isSecure = url.startsWith("https:");
    const message = await new Promise<IncomingMessage>((resolve, reject) => {
      const request = (isSecure ? https : http).request(url, {
        method,
        agent: isSecure ? this.#agents.https : this.#agents.http,
        signal: this.#signal,
        timeout: idleTimeoutMs,
        // HttpFS demands the content type, and a server with CSRF protection the other header.
        headers: { "content-type": "application/octet-stream", "x-xsrf-header": "ottla" },
      });
      request.on("timeout", () =>
        request.destroy(new RetriableError(`${new URL(url).host} does not respond`)),
      );
      request.on("response", resolve).on("error", reject).end(content);
    });
    const status = message.statusCode ?? 0;
    const location = status === 307 ? message.headers.location : undefined;
    const response = { status, location, body: await buffer(message) };
    if (status >= 300 && location === undefined) throw new HdfsError(response);
    return response;
  }

  [Symbol.dispose](): void {
    this.#agents.http.destroy();
    this.#agents.https.destroy();
  }
}

function described(action: string, error: unknown): Error {
  const message = `Could not ${action} in HDFS: ${fullMessage(error)}`;
  const isRetriable = error instanceof HdfsError ? error.isTransient : isTransient(error);
  return isRetriable ? new RetriableError(message, { cause: error }) : new Error(message, { cause: error });
}
