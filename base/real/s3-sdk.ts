// adapter: how the S3 connectors and the S3 object store set up the AWS SDK and classify its errors. The SDK
// is an optional package, so the caller loads it.
import type { S3Client, S3ClientConfig } from "@aws-sdk/client-s3";

export type S3Sdk = typeof import("@aws-sdk/client-s3");

export function newS3Client(sdk: S3Sdk, config: S3ClientConfig): S3Client {
  return new sdk.S3Client({
    // Many S3-compatible servers lack the newer checksums.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    // By default, the SDK waits forever for a server that has stopped responding.
    requestHandler: { connectionTimeout: 10_000, socketTimeout: 60_000 },
    ...config,
  });
}

/** The HTTP status of a failed request, or 0 if there was no response. */
export function statusOf(error: unknown): number {
  return (error as { $metadata?: { httpStatusCode?: number } } | null)?.$metadata?.httpStatusCode ?? 0;
}

const transientStatuses = new Set([408, 429, 500, 502, 503, 504]);
const transientNames = new Set([
  "TimeoutError",
  "RequestTimeout",
  "SlowDown",
  "OperationAborted",
  "ConditionalRequestConflict",
  "BadDigest",
]);

/** Does not cover all network failures; see `networkFailureCodes`. */
export function isTransientS3Error(error: unknown): boolean {
  return transientStatuses.has(statusOf(error)) || transientNames.has((error as Error).name);
}
