// Serves the built pages. They are read into memory at the start, so no part of a URL ever reaches
// the file system.
import { readdirSync, readFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { extname, join } from "node:path";
import { gzipSync } from "node:zlib";

const types: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
  ".txt": "text/plain; charset=utf-8",
};

export class StaticFiles {
  readonly #files = new Map<string, { type: string; plain: Buffer; packed?: Buffer }>();

  constructor(folder: string | null) {
    if (folder === null) return;
    for (const name of readdirSync(folder)) {
      const type = types[extname(name)];
      const path = name === "index.html" ? "/" : `/${name}`;
      if (type !== undefined) this.#files.set(path, { type, plain: readFileSync(join(folder, name)) });
    }
  }

  serve({ method, url = "", headers }: IncomingMessage, response: ServerResponse): void {
    const file = this.#files.get(url.split("?", 1)[0]!);
    if (file === undefined || (method !== "GET" && method !== "HEAD")) {
      response.writeHead(404, { "content-type": types[".txt"] }).end("This console has no such page.\n");
      return;
    }
    const isPacked = /\bgzip\b/.test(String(headers["accept-encoding"]));
    const bytes = isPacked ? (file.packed ??= gzipSync(file.plain)) : file.plain;
    response.writeHead(200, {
      "content-type": file.type,
      "content-length": bytes.length,
      ...(isPacked && { "content-encoding": "gzip" }),
    });
    response.end(bytes);
  }
}
