// adapter: the requests of s3-source: it lists objects and unfinished uploads, and opens objects.
import { createHash } from "node:crypto";
import type { Readable } from "node:stream";
import type { S3Client } from "@aws-sdk/client-s3";
import type { ListedObject } from "./read-objects.ts";
import { customerKeyOf, openS3, type S3Options, type S3Sdk, s3Error, statusOf } from "./s3-client.ts";

/** 66 bits: a collision among the few thousand entries of an offset is negligible. */
const hashOf = (text: string): string => createHash("sha256").update(text).digest("base64url").slice(0, 11);

/** Some servers quote an ETag in one response and not in another. */
const quotedEtag = (etag = ""): string => (etag === "" ? "" : `"${etag.replaceAll('"', "")}"`);

export interface Upload {
  readonly keyId: string;
  readonly startedMs: number;
}

export class S3Bucket implements Disposable {
  /** Goes before a key in messages. */
  readonly root: string;
  readonly #options: S3Options;
  readonly #sdk: S3Sdk;
  readonly #client: S3Client;
  readonly #request: { readonly abortSignal: AbortSignal };
  #serverTimeMs: number | null = null;

  static async open(options: S3Options, signal: AbortSignal): Promise<S3Bucket> {
    const { sdk, client } = await openS3(options);
    return new S3Bucket(options, sdk, client, signal);
  }

  private constructor(options: S3Options, sdk: S3Sdk, client: S3Client, abortSignal: AbortSignal) {
    this.root = `s3://${options["s3.bucket.name"]}/`;
    this.#options = options;
    this.#sdk = sdk;
    this.#client = client;
    this.#request = { abortSignal };
    client.middlewareStack.add(
      (next) => async (request) => {
        const result = await next(request);
        const { headers } = result.response as { headers: Record<string, string> };
        this.#serverTimeMs = Date.parse(headers.date ?? "") || null;
        return result;
      },
      { step: "deserialize", priority: "low" },
    );
  }

  get #name(): string {
    return this.#options["s3.bucket.name"];
  }

  /**
   * The time of the last response. Objects are dated by the server's clock, which may not be the worker's.
   */
  get nowMs(): number {
    return this.#serverTimeMs ?? Date.now();
  }

  /** The unfinished multipart uploads, or null if the server does not allow or implement listing them. */
  async uploads(Prefix: string): Promise<{ readonly uploads: Upload[] | null; readonly timeMs: number }> {
    const uploads: Upload[] = [];
    let timeMs: number | null = null;
    let markers = {};
    try {
      for (;;) {
        const command = new this.#sdk.ListMultipartUploadsCommand({ Bucket: this.#name, Prefix, ...markers });
        const page = await this.#client.send(command, this.#request);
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
    let position: object = after === undefined ? {} : { StartAfter: after };
    for (;;) {
      const command = new this.#sdk.ListObjectsV2Command({ Bucket: this.#name, Prefix, ...position });
      const page = await this.#client.send(command, this.#request).catch((error) => {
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

  /** Null if the object was deleted or replaced. The caller destroys the stream. */
  async open(Key: string, etag: string): Promise<Readable | null> {
    const condition = etag === "" ? {} : { IfMatch: etag };
    const input = { Bucket: this.#name, Key, ...condition, ...customerKeyOf(this.#options) };
    try {
      return (await this.#client.send(new this.#sdk.GetObjectCommand(input), this.#request)).Body as Readable;
    } catch (error) {
      if ((error as Error).name === "NoSuchKey" || statusOf(error) === 412) return null;
      throw s3Error(`read ${this.root}${Key}`, error);
    }
  }

  [Symbol.dispose](): void {
    this.#client.destroy();
  }
}
