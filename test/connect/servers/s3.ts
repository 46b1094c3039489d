// test: SeaweedFS from conda-forge as an S3 server that checks signatures and permissions.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  CreateBucketCommand,
  DeleteBucketPolicyCommand,
  GetObjectCommand,
  PutBucketPolicyCommand,
  PutObjectCommand,
  S3Client,
} from "@aws-sdk/client-s3";
import { freePort } from "../../../base/real/free-ports.ts";
import { awsEnv } from "./aws-env.ts";
import { install, ServerProcess, serverFolder } from "./server.ts";

// The SDK must never ask a cloud's metadata service for credentials, in child processes either.
process.env.AWS_EC2_METADATA_DISABLED = "true";

const seaweedfs = install("seaweedfs");
export const missingS3: string | null = seaweedfs.missing;

const permissions = {
  reader: ["Read", "List"],
  writer: ["Read", "List", "Write"],
  admin: ["Admin", "Read", "List", "Write", "Tagging"],
} as const;

export type S3Role = keyof typeof permissions;

export interface S3Server extends AsyncDisposable {
  readonly port: number;
  readonly url: string;
  /** Signs as `admin`. */
  readonly client: S3Client;
  createBucket(name?: string): Promise<string>;
  /** The bucket, endpoint, region and keys, as the S3 connectors' options. `port` is that of a relay. */
  configFor(role: S3Role, bucket: string, port?: number): Record<string, string>;
  /** The variables that point the AWS SDK at this server, and at nothing else. */
  envFor(role: S3Role, port?: number): Record<string, string>;
  /** Ends the server with SIGKILL. */
  kill(): Promise<void>;
  /** Kills the server if it is running, and starts it on the same ports and data. */
  restart(): Promise<void>;
  /** A bucket policy that denies an action on all objects, as a contract test's `refusal`. */
  denial(action: string, bucket: string): { begin(): Promise<unknown>; end(): Promise<unknown> };
}

const secretOf = (role: string): string => `${role}-secret`;

export async function startS3(): Promise<S3Server> {
  const folder = serverFolder();
  const identities = Object.entries(permissions).map(([name, actions]) => ({
    name,
    actions,
    credentials: [{ accessKey: name, secretKey: secretOf(name) }],
  }));
  writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities }));
  const ports = new Set<number>();
  while (ports.size < 8) ports.add(await freePort());
  const [port = 0] = ports;
  const names = ["s3", "master", "volume", "filer"].flatMap((part) => [`${part}.port`, `${part}.port.grpc`]);
  const args = [
    ...["server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", `-dir=${folder}`, "-s3", "-s3.config=s3.json"],
    ...[...ports].map((number, index) => `-${names[index]}=${number}`),
    ...["-s3.port.iceberg=0", "-master.volumeSizeLimitMB=64", "-volume.max=1000", "-master.telemetry=false"],
    "-master.raftHashicorp",
  ];
  const start = () => new ServerProcess(join(seaweedfs.folder, "bin/weed"), args, { cwd: folder });
  let server = start();
  const url = `http://127.0.0.1:${port}`;
  const client = new S3Client({
    endpoint: url,
    region: "us-east-1",
    forcePathStyle: true,
    credentials: { accessKeyId: "admin", secretAccessKey: secretOf("admin") },
  });
  let buckets = 0;
  const createBucket = async (name = `lake${++buckets}`): Promise<string> => {
    await client.send(new CreateBucketCommand({ Bucket: name }));
    return name;
  };
  const ready = { Bucket: "", Key: "ready" };
  await server.until(async () => {
    ready.Bucket = await createBucket();
    await client.send(new PutObjectCommand({ ...ready, Body: "ready" }));
  });
  return {
    port,
    url,
    client,
    createBucket,
    configFor: (role, bucket, at = port) => ({
      "s3.bucket.name": bucket,
      "s3.region": "us-east-1",
      "store.url": `http://127.0.0.1:${at}`,
      "aws.access.key.id": role,
      "aws.secret.access.key": secretOf(role),
    }),
    envFor: (role, at = port) => awsEnv(at, role, secretOf(role)),
    kill: () => server.stop("SIGKILL"),
    async restart() {
      await server.stop("SIGKILL");
      server = start();
      await server.until(async () => {
        await (await client.send(new GetObjectCommand(ready))).Body?.transformToString();
        await client.send(new PutObjectCommand({ ...ready, Body: "ready" }));
      });
    },
    denial(Action, Bucket) {
      const Statement = [{ Effect: "Deny", Principal: "*", Action, Resource: `arn:aws:s3:::${Bucket}/*` }];
      const Policy = JSON.stringify({ Version: "2012-10-17", Statement });
      return {
        begin: () => client.send(new PutBucketPolicyCommand({ Bucket, Policy })),
        end: () => client.send(new DeleteBucketPolicyCommand({ Bucket })),
      };
    },
    async [Symbol.asyncDispose]() {
      client.destroy();
      await server.remove(folder);
    },
  };
}
