// adapter: an ObjectStore under a prefix of an S3 bucket. Credentials, region and endpoint come from the AWS
// SDK's default chain. It does not retry; base/retrying-store.ts does.
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { S3Client } from "@aws-sdk/client-s3";
import { messageOf } from "../message-of.ts";
import { networkFailureCodes } from "../network-failure.ts";
import { checkKey, checkPrefix, isObjectKey } from "../object-key.ts";
import type { ByteRange, ListQuery, ObjectPage, ObjectStore } from "../ports/object-store.ts";
import { StoreError } from "../store-error.ts";
import { isTransientS3Error, newS3Client, type S3Sdk, statusOf } from "./s3-sdk.ts";

interface S3Failure extends Error {
  readonly code?: string;
  readonly Region?: string;
  readonly $metadata?: { clockSkewCorrected?: boolean };
  readonly $response?: { headers?: Record<string, string> };
}

const keyVariables = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
const wrongKeys = `Check ${keyVariables}, and AWS_ENDPOINT_URL if the store is not Amazon S3.`;
const expired = "Renew the credentials, and start the command again.";
const remedies: Readonly<Record<string, string>> = {
  CredentialsProviderError: `Set ${keyVariables}, or AWS_PROFILE.`,
  InvalidAccessKeyId: wrongKeys,
  SignatureDoesNotMatch: wrongKeys,
  InvalidToken: "Check AWS_SESSION_TOKEN.",
  ExpiredToken: expired,
  TokenRefreshRequired: expired,
  NoSuchBucket: "Check the bucket's name, or create the bucket.",
  PermanentRedirect: "Set AWS_REGION to the bucket's region.",
  AuthorizationHeaderMalformed: "Set AWS_REGION to the bucket's region.",
  RequestTimeTooSkewed: "Correct this machine's clock.",
  InvalidObjectState: "The object is archived. Restore it in S3 first (aws s3api restore-object).",
};
/** The last two are also per-key errors of a delete, which have no status. */
const transientNames = new Set(["IncompleteBody", "InternalError", "ServiceUnavailable"]);
/** The SDK renews temporary credentials, so these are transient once a request has succeeded. */
const renewalNames = new Set(["CredentialsProviderError", "ExpiredToken", "TokenRefreshRequired"]);
/** By default, the SDK prints a warning for each failed upload of a stream. */
const logger = { debug() {}, info() {}, warn() {}, error() {} };

/** `prefix` is empty or ends with "/". It sends no request to the store. */
export async function s3Store(bucket: string, prefix: string): Promise<ObjectStore> {
  const sdk = await import("@aws-sdk/client-s3").catch((cause: S3Failure) => {
    if (cause.code !== "ERR_MODULE_NOT_FOUND") throw cause;
    const message =
      "S3 needs the package @aws-sdk/client-s3. Install it with: npm install @aws-sdk/client-s3";
    throw new StoreError(message, { isTransient: false, cause });
  });
  const { config } = newS3Client(sdk, {});
  const region = await config.region().catch(() => process.env.AWS_DEFAULT_REGION || "us-east-1");
  const endpoint = await config.serviceConfiguredEndpoint?.();
  return new S3Store(sdk, { bucket, prefix, region, forcePathStyle: Boolean(endpoint) });
}

interface Location {
  readonly bucket: string;
  readonly prefix: string;
  region: string;
  readonly forcePathStyle: boolean;
}

class S3Store implements ObjectStore {
  readonly url: string;
  readonly #sdk: S3Sdk;
  readonly #at: Location;
  readonly #clients = new Map<string, S3Client>();
  #hasSucceeded = false;

  constructor(sdk: S3Sdk, at: Location) {
    this.url = `s3://${at.bucket}/${at.prefix}`;
    this.#sdk = sdk;
    this.#at = at;
  }

  put(key: string, parts: readonly Uint8Array[], signal?: AbortSignal): Promise<void> {
    return this.#call(`write ${this.url}${key}`, "s3:PutObject", signal, async (client, options) => {
      const command = new this.#sdk.PutObjectCommand({
        ...this.#objectOf(key),
        // A stream saves a copy of the parts.
        Body: Readable.from(parts),
        ContentLength: parts.reduce((sum, part) => sum + part.length, 0),
        ContentMD5: await md5Of(parts),
      });
      await client.send(command, options);
    });
  }

  get(key: string, signal?: AbortSignal): Promise<Uint8Array | null> {
    return this.#get(key, null, signal);
  }

  getRange(key: string, range: ByteRange, signal?: AbortSignal): Promise<Uint8Array | null> {
    return this.#get(key, range, signal);
  }

  #get(key: string, range: ByteRange | null, signal?: AbortSignal): Promise<Uint8Array | null> {
    // Without the right to list, S3 responds to a missing key with 403.
    const rights = "s3:GetObject and s3:ListBucket";
    return this.#call(`read ${this.url}${key}`, rights, signal, async (client, options) => {
      try {
        const command = new this.#sdk.GetObjectCommand({ ...this.#objectOf(key), ...rangeHeader(range) });
        const { Body, ContentRange, ContentLength } = await client.send(command, options);
        const bytes = await readBody(Body as Readable, ContentLength);
        // HTTP allows a server to ignore the range.
        if (range === null || ContentRange !== undefined) return bytes;
        if ("last" in range) return bytes.subarray(-range.last);
        return bytes.subarray(range.position, range.position + range.length);
      } catch (error) {
        if ((error as Error).name === "NoSuchKey") return null;
        if (statusOf(error) === 416) return new Uint8Array(0);
        throw error;
      }
    });
  }

  list({ prefix, after = "", cursor }: ListQuery, signal?: AbortSignal): Promise<ObjectPage> {
    const { bucket, prefix: root } = this.#at;
    return this.#call(`list ${this.url}${prefix}`, "s3:ListBucket", signal, async (client, options) => {
      checkPrefix(prefix);
      // With a StartAfter outside the prefix, SeaweedFS omits keys or returns those of other prefixes.
      const first = after > prefix && after.startsWith(prefix) ? { StartAfter: root + after } : {};
      const start = cursor ? { ContinuationToken: cursor } : first;
      const command = new this.#sdk.ListObjectsV2Command({ Bucket: bucket, Prefix: root + prefix, ...start });
      const { Contents = [], IsTruncated, NextContinuationToken: next } = await client.send(command, options);
      // A 200 may have any body, which must not pass for the end of the listing.
      if (IsTruncated === undefined || (IsTruncated && !next)) {
        throw failure("IncompleteBody", "the response is not a complete listing");
      }
      const objects = Contents.filter(({ Key }) => Key?.startsWith(root + prefix))
        .map(({ Key, Size = 0 }) => ({ key: Key!.slice(root.length), bytes: Size }))
        .filter(({ key }) => key > after && isObjectKey(key));
      return { objects, cursor: IsTruncated ? next! : null };
    });
  }

  async delete(keys: readonly string[], signal?: AbortSignal): Promise<void> {
    if (keys.length === 0) return;
    await this.#call(`delete from ${this.url}`, "s3:DeleteObject", signal, async (client, options) => {
      const Delete = { Objects: keys.map((key) => ({ Key: this.#objectOf(key).Key })), Quiet: true };
      const command = new this.#sdk.DeleteObjectsCommand({ Bucket: this.#at.bucket, Delete });
      // The SDK sends a CRC32, but many S3-compatible servers insist on Content-MD5.
      command.middlewareStack.add(
        (next) => (args) => {
          const request = args.request as { headers: Record<string, string>; body: string };
          request.headers["content-md5"] = createHash("md5").update(request.body).digest("base64");
          return next(args);
        },
        { step: "build" },
      );
      const { Errors = [] } = await client.send(command, options);
      const failures = Errors.filter(({ Code }) => Code !== "NoSuchKey").map(({ Key, Code, Message }) =>
        failure(Code || "InternalError", `${Key}: ${Message}`),
      );
      if (failures.length > 0) throw failures.find((one) => !this.#isTransient(one)) ?? failures[0];
    });
  }

  close(): void {
    for (const client of this.#clients.values()) client.destroy();
  }

  #objectOf(key: string): { Bucket: string; Key: string } {
    checkKey(key);
    return { Bucket: this.#at.bucket, Key: this.#at.prefix + key };
  }

  /**
   * Follows a redirect to the bucket's region, and stays there. The SDK's `followRegionRedirects` repeats the
   * detour for each request, and meanwhile changes the region of all concurrent ones.
   */
  async #call<T>(
    action: string,
    rights: string,
    abortSignal: AbortSignal | undefined,
    run: (client: S3Client, options: { abortSignal?: AbortSignal }) => Promise<T>,
  ): Promise<T> {
    for (let isRedirected = false; ; isRedirected = true) {
      const { region, forcePathStyle } = this.#at;
      try {
        const config = { region, forcePathStyle, maxAttempts: 1, logger };
        const client = this.#clients.get(region) ?? newS3Client(this.#sdk, config);
        this.#clients.set(region, client);
        const result = await run(client, abortSignal ? { abortSignal } : {});
        this.#hasSucceeded = true;
        return result;
      } catch (thrown) {
        if (thrown instanceof StoreError) throw thrown;
        const error = thrown as S3Failure;
        const actual = error.$response?.headers?.["x-amz-bucket-region"] || error.Region || region;
        if (isRedirected || actual === region || ![301, 307, 400].includes(statusOf(error))) {
          const isTransient = this.#isTransient(error);
          throw new StoreError(describe(action, rights, error), { isTransient, cause: error });
        }
        this.#at.region = actual;
      }
    }
  }

  #isTransient(error: S3Failure): boolean {
    const { name, code = "", $metadata } = error;
    if (renewalNames.has(name)) return this.#hasSucceeded;
    if (isTransientS3Error(error) || transientNames.has(name) || networkFailureCodes.has(code)) return true;
    // With 200, the body could not be parsed.
    return name === "AbortError" || statusOf(error) === 200 || $metadata?.clockSkewCorrected === true;
  }
}

/** Node fails the stream with ECONNRESET if the body ends early. */
async function readBody(body: Readable, length: number | undefined): Promise<Uint8Array> {
  if (length === undefined) return Buffer.concat(await body.toArray());
  // Copying each piece as it arrives lets it die young, which costs the garbage collector far less.
  const bytes = Buffer.allocUnsafeSlow(length);
  let filled = 0;
  body.on("data", (piece: Buffer) => {
    filled += piece.copy(bytes, filled);
  });
  await finished(body);
  if (filled < length) throw failure("IncompleteBody", `the response has ${filled} of ${length} bytes`);
  return bytes;
}

function rangeHeader(range: ByteRange | null): { Range?: string } {
  if (range === null) return {};
  if ("last" in range) return { Range: `bytes=-${range.last}` };
  return { Range: `bytes=${range.position}-${range.position + range.length - 1}` };
}

function describe(action: string, rights: string, error: S3Failure): string {
  const status = statusOf(error);
  const text = (messageOf(error).split("\n")[0] || error.code || error.name).replace(/\.$/, "");
  const code = status >= 300 ? ` (${status} ${error.name})` : "";
  const isDenied = status === 403 || error.name === "AccessDenied";
  const denied = isDenied ? `Check that the credentials are right and allow ${rights}.` : "";
  const untrusted = /CERT|SIGNATURE/.test(error.code ?? "")
    ? "If the server has a private CA, name its certificate in NODE_EXTRA_CA_CERTS."
    : "";
  return `Could not ${action}: ${text}${code}. ${remedies[error.name] ?? (denied || untrusted)}`.trim();
}

function failure(name: string, message: string): Error {
  return Object.assign(new Error(message), { name });
}

/** Hashes one part per turn, because a whole object would hold up a broker's other work. */
async function md5Of(parts: readonly Uint8Array[]): Promise<string> {
  const hash = createHash("md5");
  for (const part of parts) {
    hash.update(part);
    await nextTurn();
  }
  return hash.digest("base64");
}
