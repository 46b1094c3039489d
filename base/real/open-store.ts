// adapter: opens the ObjectStore that a URL names.
import { fileURLToPath } from "node:url";
import type { ObjectStore } from "../ports/object-store.ts";
import { folderStore } from "./folder-store.ts";
import { s3Store } from "./s3-store.ts";

/**
 * Takes `s3://bucket[/prefix]`, `file:///path` or a folder's path. It neither creates nor contacts the store.
 * A bad URL throws an error with `exitCode` 2, which does not quote it, because it may hold a secret.
 */
export async function openStore(url: string, folderCallsMax?: number): Promise<ObjectStore> {
  if (url.trim() === "") throw badUrl("is empty");
  // One letter is a Windows drive. A mistyped URL, such as s3:/bucket, must not become a folder.
  const scheme = /^\s*([a-z][a-z\d+.-]+):/i.exec(url)?.[1]?.toLowerCase();
  if (scheme === undefined) return folderStore(url, folderCallsMax);
  if (scheme !== "s3" && scheme !== "file") {
    const hint = scheme.startsWith("http") ? " Put an S3 server's address in AWS_ENDPOINT_URL." : "";
    throw badUrl("has an unsupported scheme", hint);
  }
  if (/[?#]/.test(url)) throw badUrl("has a query or a fragment");
  if (scheme === "file") {
    try {
      if (/^file:\/\//i.test(url)) return folderStore(fileURLToPath(url), folderCallsMax);
    } catch {}
    throw badUrl("does not name an absolute path on this machine");
  }
  // A secret key may contain "/".
  if (/^s3:\/\/([^/]*|[^/]*:.*)@/i.test(url)) {
    throw badUrl("contains credentials", " Put them in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.");
  }
  // As in the AWS CLI, the prefix is not percent-decoded.
  const [, bucket, path = ""] = /^s3:\/\/([\w.-]+)(?:\/(.*))?$/i.exec(url) ?? [];
  if (bucket === undefined) throw badUrl("has no valid bucket name");
  if (bucket.endsWith("--x-s3")) throw badUrl("names a directory bucket, which cannot list keys in order");
  const prefix = path === "" || path.endsWith("/") ? path : `${path}/`;
  if (/(^|\/)\.{0,2}\//.test(prefix)) throw badUrl('has an empty part, "." or ".." in its prefix');
  return await s3Store(bucket, prefix);
}

function badUrl(problem: string, hint = ""): Error {
  const message = `The store's URL ${problem}. Expected s3://BUCKET/PREFIX, file:///PATH or a folder.${hint}`;
  return Object.assign(new Error(message), { exitCode: 2 });
}
