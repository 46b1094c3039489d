// The connection to S3 that the sink and the source share: its options, its client and its errors.
import type { S3Client } from "@aws-sdk/client-s3";
import { isTransientS3Error, newS3Client, statusOf } from "../../../base/real/s3-sdk.ts";
import { ConfigError, fullMessage, isTransient, RetriableError } from "../../errors.ts";
import { flag, ignored, type OptionsOf, secret, text, unsupported } from "../../options.ts";
import { optionalPackage } from "../optional-package.ts";

export { statusOf };

const noProviders =
  "Credentials come from aws.access.key.id or from the AWS SDK's default chain. To assume a role, give the " +
  "worker an AWS profile or a web identity that does.";
const retries = ignored("Failed requests are retried until they succeed, with pauses of up to 30 seconds.");

export const s3Options = {
  "s3.bucket.name": text("The bucket."),
  "s3.region": text("The bucket's region.", "us-west-2"),
  "store.url": text("The URL of an S3-compatible server. By default, Amazon S3.", null),
  "s3.path.style.access.enabled": flag("Put the bucket in the URL's path instead of its host name.", true),
  "aws.access.key.id": text("The access key. For Amazon S3, the default is the worker's credentials.", null),
  "aws.secret.access.key": secret("The secret access key.", null),
  "s3.sse.customer.key": secret("A base64-encoded 256-bit key, for encryption with SSE-C.", null),
  "s3.credentials.provider.class": unsupported(
    noProviders,
    "com.amazonaws.auth.DefaultAWSCredentialsProviderChain",
    "software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider",
  ),
  "s3.credentials.provider.*": unsupported(noProviders, ""),
  "s3.proxy.*": unsupported("Proxies are not supported.", ""),
  "s3.wan.mode": unsupported("Set store.url to the accelerated endpoint instead.", "false"),
  "storage.class": ignored("The connector always uses S3.", "", "io.confluent.connect.s3.storage.S3Storage"),
  "s3.http.send.expect.continue": ignored("The AWS SDK decides when to send Expect: 100-continue.", "true"),
  "s3.part.retries": retries,
  "s3.retry.backoff.ms": retries,
};

export type S3Options = OptionsOf<typeof s3Options>;

/** Only the hosts of S3: other names under amazonaws.com belong to Amazon's customers. */
const amazonHost =
  /(^|\.)s3(-[a-z\d-]+)?(\.dualstack)?(\.[a-z]{2}(-[a-z]+)+-\d+)?(\.vpce)?\.amazonaws\.com(\.cn)?$/;

/** Whether the worker's credentials are meant for this server. A request reveals their session token. */
function isWorkersStore({ hostname, origin }: URL): boolean {
  const own = process.env.AWS_ENDPOINT_URL_S3 || process.env.AWS_ENDPOINT_URL || "";
  return amazonHost.test(hostname) || origin === URL.parse(own)?.origin;
}

/** Throws ConfigError. */
export function checkS3Options(options: S3Options): void {
  const { "store.url": url, "aws.access.key.id": keyId, "aws.secret.access.key": secretKey } = options;
  if (url && !/^https?:$/.test(URL.parse(url)?.protocol ?? "")) {
    throw new ConfigError("store.url should be a URL that starts with http:// or https://.", "store.url");
  }
  // With only one of them, the SDK would fall back to the worker's own credentials.
  if (Boolean(keyId) !== Boolean(secretKey)) {
    const missing = keyId ? "aws.secret.access.key" : "aws.access.key.id";
    throw new ConfigError(
      `${missing} is missing. Set both the access key and its secret, or neither.`,
      missing,
    );
  }
  if (url && !keyId && !isWorkersStore(new URL(url))) {
    throw new ConfigError(
      "The worker's own credentials are not sent to store.url. Set aws.access.key.id and " +
        "aws.secret.access.key, or start the worker with that URL in AWS_ENDPOINT_URL_S3.",
      "aws.access.key.id",
    );
  }
  customerKeyOf(options);
}

/** The `server` of a Feed. */
export const bucketAddress = (options: S3Options): string =>
  `s3://${URL.parse(options["store.url"] ?? "")?.host ?? ""}/${options["s3.bucket.name"]}`;

/** The parameters that every request for an object needs with SSE-C. Throws ConfigError. */
export function customerKeyOf(options: S3Options): {
  SSECustomerAlgorithm?: string;
  SSECustomerKey?: string;
} {
  const key = options["s3.sse.customer.key"];
  if (!key) return {};
  if (/^[A-Za-z\d+/]{43}=$/.test(key)) return { SSECustomerAlgorithm: "AES256", SSECustomerKey: key };
  throw new ConfigError("s3.sse.customer.key should be 32 bytes in base64.", "s3.sse.customer.key");
}

export interface S3Connection extends Disposable {
  readonly sdk: typeof import("@aws-sdk/client-s3");
  readonly client: S3Client;
  /** Goes before a key in messages. */
  readonly root: string;
  readonly Bucket: string;
  /** The parameters of every request for an object. */
  readonly objectOf: (key: string) => { Bucket: string; Key: string };
  readonly request: { readonly abortSignal: AbortSignal };
}

/** Throws ConfigError. */
export async function openS3(options: S3Options, abortSignal: AbortSignal): Promise<S3Connection> {
  checkS3Options(options);
  const sdk = await optionalPackage("@aws-sdk/client-s3", () => import("@aws-sdk/client-s3"));
  const { "store.url": endpoint, "aws.access.key.id": accessKeyId } = options;
  const secretAccessKey = options["aws.secret.access.key"];
  const client = newS3Client(sdk, {
    region: options["s3.region"],
    forcePathStyle: options["s3.path.style.access.enabled"],
    ...(endpoint ? { endpoint } : {}),
    ...(accessKeyId && secretAccessKey ? { credentials: { accessKeyId, secretAccessKey } } : {}),
  });
  const Bucket = options["s3.bucket.name"];
  const objectOf = (Key: string) => ({ Bucket, Key, ...customerKeyOf(options) });
  const dispose = (): void => client.destroy();
  return {
    sdk,
    client,
    root: `s3://${Bucket}/`,
    Bucket,
    objectOf,
    request: { abortSignal },
    [Symbol.dispose]: dispose,
  };
}

/** Describes a failed request, such as "write s3://lake/a". A transient failure becomes a RetriableError. */
export function s3Error(action: string, error: unknown): Error {
  const status = statusOf(error);
  const { name } = error as Error;
  const code = status >= 300 ? ` (${status} ${name})` : "";
  const advice = status === 301 ? " Check s3.region." : "";
  const message = `Could not ${action}: ${fullMessage(error)}${code}${advice}`;
  const isRetriable = isTransientS3Error(error) || isTransient(error);
  return isRetriable ? new RetriableError(message, { cause: error }) : new Error(message, { cause: error });
}
