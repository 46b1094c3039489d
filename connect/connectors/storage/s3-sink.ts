// s3-sink, which writes the records of topics to files in S3.
import { createHash } from "node:crypto";
import { unescape as unescaped } from "node:querystring";
import type { PutObjectCommandInput } from "@aws-sdk/client-s3";
import { quoted } from "../../../base/quoted.ts";
import { type Sink, type SinkContext, sink } from "../../connector.ts";
import { ConfigError } from "../../errors.ts";
import { flag, ignored, integer, list, type OptionsOf, oneOf, text, unsupported } from "../../options.ts";
import { restoresTypes } from "./file-formats.ts";
import { FileLayout, type OutputFile, problemsOf, storageOptions } from "./file-layout.ts";
import type { NamingRules } from "./file-paths.ts";
import {
  bucketAddress,
  checkS3Options,
  customerKeyOf,
  openS3,
  type S3Connection,
  s3Error,
  s3Options,
  statusOf,
} from "./s3-client.ts";
import { type FileStore, StorageWriter, type StoredFile } from "./storage-writer.ts";

const aiven = (instead: string) => unsupported(`This is an Aiven option. ${instead}`);
const aivenConnection = aiven("Use s3.bucket.name, s3.region, store.url, topics.dir and s3.ssea.name.");
const aivenFormat = aiven("Use format.class, store.kafka.keys and store.kafka.headers.");
const aivenNames = aiven("Use partitioner.class, path.format and timezone.");
const aivenRoles = aiven("To assume a role, give the worker an AWS profile or a web identity that does.");
const wholeFiles = ignored(
  "A file is buffered in memory and uploaded in one request. See max.buffered.bytes.",
);

const options = {
  ...storageOptions,
  ...s3Options,
  "s3.compression.type": oneOf("The compression of whole files.", ["none", "gzip"], "none"),
  "s3.compression.level": integer("The gzip level, from 0 to 9. -1 is zlib's default.", -1, {
    min: -1,
    max: 9,
  }),
  "s3.ssea.name": oneOf("Server-side encryption. By default, the bucket's.", ["", "AES256", "aws:kms"], ""),
  "s3.sse.kms.key.id": text("The KMS key for s3.ssea.name=aws:kms.", ""),
  "s3.acl.canned": oneOf(
    "The canned ACL of new objects.",
    [
      "",
      "private",
      "public-read",
      "public-read-write",
      "authenticated-read",
      "aws-exec-read",
      "bucket-owner-read",
      "bucket-owner-full-control",
    ],
    "",
  ),
  "s3.object.tagging": flag("Tags each object with startOffset, endOffset and recordCount.", false),
  "s3.object.tagging.key.value.pairs": list("More tags for s3.object.tagging, as key:value pairs.", []),
  "s3.object.behavior.on.tagging.error": ignored(
    "Tags are part of the upload, which fails with them.",
    "fail",
  ),
  "s3.schema.partition.affix.type": unsupported("Folders cannot be named after schemas.", "NONE"),
  "s3.send.digest": ignored("Every upload has a Content-MD5 header.", "true"),
  "s3.part.size": wholeFiles,
  "s3.elastic.buffer.*": wholeFiles,
  "partitioner.max.open.files": ignored("max.buffered.bytes limits the unfinished files.", "-1"),
  "rotate.file.on.partition.change": ignored("Each folder has its own open file.", "false"),
  "json.decimal.format": ignored("Decimals are always written as exact numbers.", "NUMERIC"),
  "report.null.values.to.dlq": ignored("A tombstone is a dead letter only as a bad record.", "false"),
  "enable.conditional.writes": ignored("See behavior.on.existing.files.", "true"),
  "max.files.scan.limit": ignored("The connector never searches for a free file name."),
  "max.write.duration.ms": ignored("A slow upload does not remove the task from its consumer group."),
  "aws.s3.*": aivenConnection,
  "aws_*": aivenConnection,
  "aws.sts.*": aivenRoles,
  "aws.credentials.provider": aivenRoles,
  "file.name.*": aivenNames,
  "timestamp.source": aivenNames,
  "timestamp.timezone": aivenNames,
  "file.max.records": aiven("Use flush.size."),
  "file.compression.type": aiven("Use s3.compression.type."),
  "format.output.*": aivenFormat,
  "output_*": aivenFormat,
};

type Options = OptionsOf<typeof options>;

const keyBytesMax = 1_024;

const naming: NamingRules = {
  hasLastOffset: false,
  // Listings are XML, which cannot hold control characters.
  escape: (value) => value.replace(/[/\\\p{Cc}]|^\.{1,2}$/gu, "_"),
  problemOf(key) {
    if (/(?:^|\/)\.\.?\//.test(key)) return "clients remove . and .. from a key";
    return Buffer.byteLength(key) > keyBytesMax ? `S3 keys have at most ${keyBytesMax} bytes` : null;
  },
};

function layoutOf(given: Options): FileLayout {
  const gzipLevel = given["s3.compression.type"] === "gzip" ? given["s3.compression.level"] : null;
  return new FileLayout(given, naming, gzipLevel);
}

/** The encryption and the ACL of every upload. Throws ConfigError. */
function protectionOf(given: Options): Partial<PutObjectCommandInput> {
  const { "s3.ssea.name": algorithm, "s3.sse.kms.key.id": kmsKey, "s3.acl.canned": ACL } = given;
  const customerKey = customerKeyOf(given);
  const hasCustomerKey = customerKey.SSECustomerKey !== undefined;
  if (kmsKey !== "" && algorithm !== "aws:kms") {
    throw new ConfigError("s3.sse.kms.key.id needs s3.ssea.name=aws:kms.", "s3.sse.kms.key.id");
  }
  if (hasCustomerKey && algorithm === "aws:kms") {
    throw new ConfigError("s3.sse.customer.key cannot be combined with aws:kms.", "s3.sse.customer.key");
  }
  return {
    ...customerKey,
    ...(algorithm === "" || hasCustomerKey ? {} : { ServerSideEncryption: algorithm }),
    ...(kmsKey === "" ? {} : { SSEKMSKeyId: kmsKey }),
    ...(ACL === "" ? {} : { ACL }),
  };
}

/** Throws ConfigError. */
function extraTagsOf(given: Options): [string, string][] {
  const option = "s3.object.tagging.key.value.pairs";
  return given["s3.object.tagging.key.value.pairs"].map((pair) => {
    const at = pair.indexOf(":");
    if (at < 1) throw new ConfigError(`${quoted(pair)} in ${option} should be key:value.`, option);
    if (!given["s3.object.tagging"]) throw new ConfigError(`${option} needs s3.object.tagging=true.`, option);
    return [pair.slice(0, at), pair.slice(at + 1)];
  });
}

class S3Store implements FileStore {
  readonly root: string;
  readonly #context: SinkContext<Options>;
  readonly #s3: S3Connection;
  #hasConditions = true;
  #mayLookUp = true;

  constructor(context: SinkContext<Options>, s3: S3Connection) {
    this.root = s3.root;
    this.#context = context;
    this.#s3 = s3;
  }

  async stat(name: string): Promise<StoredFile | null> {
    try {
      const command = new this.#s3.sdk.HeadObjectCommand(this.#s3.objectOf(name));
      const found = await this.#s3.client.send(command, this.#s3.request);
      return {
        size: found.ContentLength ?? 0,
        writer: found.Metadata?.connector && unescaped(found.Metadata.connector),
      };
    } catch (error) {
      const status = statusOf(error);
      if (status !== 403 && status !== 404) throw s3Error(`look up ${this.root}${name}`, error);
      this.#mayLookUp = status === 404;
      return null;
    }
  }

  async read(name: string): Promise<Uint8Array> {
    try {
      const command = new this.#s3.sdk.GetObjectCommand(this.#s3.objectOf(name));
      const { Body } = await this.#s3.client.send(command, this.#s3.request);
      return await Body!.transformToByteArray();
    } catch (error) {
      throw s3Error(`read ${this.root}${name}`, error);
    }
  }

  async list({ prefix: Prefix, name: StartAfter }: OutputFile): Promise<string[]> {
    const { sdk, client, request, Bucket } = this.#s3;
    const names: string[] = [];
    try {
      for await (const page of sdk.paginateListObjectsV2({ client }, { Bucket, Prefix, StartAfter }, request))
        names.push(...(page.Contents ?? []).map(({ Key = "" }) => Key));
    } catch (error) {
      // A key may be limited to writing, and directory buckets refuse such a listing.
      if (![400, 403, 404, 501].includes(statusOf(error))) throw s3Error(`list ${this.root}${Prefix}`, error);
    }
    return names;
  }

  /** Throws if an s3-source would send the file's records back to their topic. */
  async #checkNotFed({ name, topic }: OutputFile): Promise<void> {
    const fill = (text: string): string => text.replace(/\$\{table\}$/, topic);
    const isFed = (await this.#context.feeds()).some(
      (feed) =>
        feed.server === bucketAddress(this.#context.options) &&
        fill(feed.topic) === topic &&
        name.startsWith(feed.topic === topic ? feed.table : `${fill(feed.table)}/`),
    );
    if (!isFed) return;
    throw new ConfigError(
      `An s3-source would read ${this.root}${name} back into ${topic}, so its records would repeat without ` +
        "end. Stop that source or give it another topic, or change topics.dir.",
      "topics.dir",
    );
  }

  async write(file: OutputFile, content: Uint8Array, mayReplace: boolean): Promise<boolean> {
    await this.#checkNotFed(file);
    const { options: given, connector } = this.#context;
    const { name, firstOffset: startOffset, lastOffset: endOffset, recordCount } = file;
    const tags = [...Object.entries({ startOffset, endOffset, recordCount }), ...extraTagsOf(given)];
    const Tagging = tags.map((pair) => pair.map(encodeURIComponent).join("=")).join("&");
    const isConditional = !mayReplace && this.#hasConditions;
    if (!mayReplace && !isConditional && !this.#mayLookUp) {
      throw new ConfigError(
        `The connector cannot tell whether ${this.root}${name} exists. Grant s3:GetObject and ` +
          "s3:ListBucket, or set behavior.on.existing.files=overwrite.",
      );
    }
    const command = new this.#s3.sdk.PutObjectCommand({
      ...protectionOf(given),
      ...(given["s3.object.tagging"] ? { Tagging } : {}),
      ...this.#s3.objectOf(name),
      ...(isConditional ? { IfNoneMatch: "*" } : {}),
      Metadata: { connector: encodeURIComponent(connector) },
      Body: content,
      ContentType: file.contentType,
      ContentMD5: createHash("md5").update(content).digest("base64"),
    });
    try {
      await this.#s3.client.send(command, this.#s3.request);
      return true;
    } catch (error) {
      if (statusOf(error) === 412) return false;
      const isUnknown = statusOf(error) === 501 || (error as Error).name === "NotImplemented";
      if (!isConditional || !isUnknown) throw s3Error(`write ${this.root}${name}`, error);
      this.#hasConditions = false;
      return await this.write(file, content, false);
    }
  }

  [Symbol.dispose](): void {
    this.#s3[Symbol.dispose]();
  }
}

/** Throws ConfigError. */
function checkedLayout(given: Options): FileLayout {
  checkS3Options(given);
  protectionOf(given);
  extraTagsOf(given);
  return layoutOf(given);
}

export const s3Sink: Sink = sink({
  name: "s3-sink",
  help: "Writes records to files in S3.",
  options,
  restoresTypes,
  check: (context) => problemsOf(() => checkedLayout(context.options)),
  async open(context) {
    const layout = checkedLayout(context.options);
    const s3 = await openS3(context.options, context.signal);
    return new StorageWriter(context, layout, new S3Store(context, s3));
  },
  explain: (records, context) =>
    layoutOf(context.options).explain(records, `s3://${context.options["s3.bucket.name"]}/`),
});
