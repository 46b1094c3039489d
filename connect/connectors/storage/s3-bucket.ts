// The requests of s3-source: it lists objects and unfinished uploads, and opens objects.
import { createHash } from "node:crypto";
import type { Readable } from "node:stream";
import type { ListedObject } from "./read-objects.ts";
import { type S3Connection, s3Error, statusOf } from "./s3-client.ts";

/** 66 bits: a collision among the few thousand entries of an offset is negligible. */
const hashOf = (text: string): string => createHash("sha256").update(text).digest("base64url").slice(0, 11);

/** Some servers quote an ETag in one response and not in another. */
const quotedEtag = (etag = ""): string => (etag === "" ? "" : `"${etag.replaceAll('"', "")}"`);

export interface Upload {
  readonly keyId: string;
  readonly startedMs: number;
}

export class S3Bucket {
  readonly root: string;
  readonly #s3: S3Connection;
  #serverTimeMs: number | null = null;

  constructor(s3: S3Connection) {
    this.root = s3.root;
    this.#s3 = s3;
    s3.client.middlewareStack.add(
      (next) => async (request) => {
        const result = await next(request);
        const { headers } = result.response as { headers: Record<string, string> };
        this.#serverTimeMs = Date.parse(headers.date ?? "") || null;
        return result;
      },
      { step: "deserialize", priority: "low" },
    );
  }

  /**
   * The time of the last response. Objects are dated by the server's clock, which may not be the worker's.
   */
  get nowMs(): number {
    return this.#serverTimeMs ?? Date.now();
  }

  /** The unfinished multipart uploads, or null if the server does not allow or implement listing them. */
  async uploads(Prefix: string): Promise<{ readonly uploads: Upload[] | null; readonly timeMs: number }> {
    const { sdk, client, request, Bucket } = this.#s3;
    const uploads: Upload[] = [];
    let timeMs: number | null = null;
    let markers = {};
    try {
      for (;;) {
        const command = new sdk.ListMultipartUploadsCommand({ Bucket, Prefix, ...markers });
        const page = await client.send(command, request);
        timeMs ??= this.nowMs;
        for (const { Key = "", Initiated } of page.Uploads ?? []) {
          uploads.push({ keyId: hashOf(Key), startedMs: Initiated?.getTime() ?? 0 });
        }
        if (!page.IsTruncated || !(page.NextKeyMarker || page.NextUploadIdMarker)) return { uploads, timeMs };
        markers = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
      }
    } catch (error) {
      if ([400, 403, 405, 501].includes(statusOf(error))) return { uploads: null, timeMs: this.nowMs };
      throw s3Error(`list the uploads of ${this.root}${Prefix}`, error);
    }
  }

  /** The objects in the order of their keys, without empty ones and the markers of folders. */
  async *objects(Prefix: string, after: string | undefined): AsyncGenerator<ListedObject> {
    const { sdk, client, request, Bucket } = this.#s3;
    let position: object = after === undefined ? {} : { StartAfter: after };
    for (;;) {
      const command = new sdk.ListObjectsV2Command({ Bucket, Prefix, ...position });
      const page = await client.send(command, request).catch((error) => {
        throw s3Error(`list ${this.root}${Prefix}`, error);
      });
      for (const { Key: key = "", ETag, LastModified, Size } of page.Contents ?? []) {
        if (Size === 0 || key.endsWith("/")) continue;
        const modifiedMs = LastModified?.getTime() ?? 0;
        const etag = quotedEtag(ETag);
        yield { key, etag, modifiedMs, keyId: hashOf(key), id: hashOf(`${etag || modifiedMs} ${key}`) };
      }
      if (!page.NextContinuationToken) return;
      position = { ContinuationToken: page.NextContinuationToken };
    }
  }

  /** Null if there is no such object. */
  async find(key: string): Promise<ListedObject | null> {
    for await (const object of this.objects(key, undefined)) return object.key === key ? object : null;
    return null;
  }

  /** The caller destroys the stream. */
  async open(Key: string, etag: string): Promise<Readable | "deleted" | "archived" | "replaced"> {
    const { sdk, client, request, objectOf } = this.#s3;
    const condition = etag === "" ? {} : { IfMatch: etag };
    const input = { ...objectOf(Key), ...condition };
    try {
      return (await client.send(new sdk.GetObjectCommand(input), request)).Body as Readable;
    } catch (error) {
      if ((error as Error).name === "NoSuchKey") return "deleted";
      if ((error as Error).name === "InvalidObjectState") return "archived";
      if (statusOf(error) !== 412 || etag === "") throw s3Error(`read ${this.root}${Key}`, error);
    }
    // Some stores fail the condition for a missing object too.
    const current = await this.open(Key, "");
    if (typeof current === "string") return current;
    current.on("error", () => {}).destroy();
    return "replaced";
  }
}
