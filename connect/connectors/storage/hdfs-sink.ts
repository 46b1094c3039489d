// hdfs-sink, which writes the records of topics to files in HDFS.
import { type Sink, sink } from "../../connector.ts";
import { ConfigError } from "../../errors.ts";
import { ignored, type OptionsOf, oneOf, text, unsupported } from "../../options.ts";
import { restoresTypes } from "./file-formats.ts";
import { FileLayout, problemsOf, storageOptions } from "./file-layout.ts";
import type { NamingRules } from "./file-paths.ts";
import { StorageWriter } from "./storage-writer.ts";
import { type HdfsAddress, hdfsAddress, WebHdfsStore } from "./web-hdfs.ts";

const high = { importance: "HIGH" } as const;
const noKerberos = "Kerberos is not supported.";
const noHadoop = ignored("The connector uses WebHDFS and reads no Hadoop installation.", "");

const options = {
  ...storageOptions,
  "hdfs.url": text(
    "The NameNode's WebHDFS address, such as http://HOST:9870, or a list of them for high availability. " +
      "hdfs://HOST:8020 means port 9870 of that host.",
    null,
    high,
  ),
  "store.url": text("Alias for hdfs.url. Takes precedence if both are set.", null),
  "hdfs.user": text("The user who writes the files.", null, high),
  "hdfs.compression.type": oneOf("The compression of whole files.", ["none", "gzip"], "none"),
  "hdfs.authentication.kerberos": unsupported(noKerberos, "false"),
  "connect.hdfs.*": ignored(noKerberos, ""),
  "hdfs.namenode.principal": ignored(noKerberos, ""),
  "kerberos.*": ignored(noKerberos),
  "hive.integration": unsupported("Create an external Hive table over the folders instead.", "false"),
  "hive.*": ignored("Hive integration is not supported.", ""),
  "topic.capture.groups.regex": unsupported("topics.dir cannot have placeholders.", ""),
  "hadoop.conf.dir": noHadoop,
  "hadoop.home": noHadoop,
  "logs.dir": ignored("The connector needs no write-ahead log in HDFS."),
  "storage.class": ignored(
    "The connector always uses WebHDFS.",
    "",
    "io.confluent.connect.hdfs.storage.HdfsStorage",
    "io.confluent.connect.hdfs3.storage.HdfsStorage",
  ),
  "confluent.*": ignored("The connector needs no license."),
};

type Options = OptionsOf<typeof options>;

/** The default of dfs.namenode.fs-limits.max-component-length. */
const nameBytesMax = 255;

const naming: NamingRules = {
  hasLastOffset: true,
  // As Hive escapes partition values. Hive, Spark and Trino decode them again.
  escape: (value) =>
    value.replace(/[^ -~\u0080-\uffff]|["#%'*/:=?\\{[\]^]/g, (character) => {
      return `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
    }),
  problemOf(path) {
    const names = path.split("/");
    if (names.some((name) => name === "." || name === ".." || name.includes(":"))) {
      return "a name in HDFS cannot contain a colon, or be . or ..";
    }
    const isTooLong = names.some((name) => Buffer.byteLength(name) > nameBytesMax);
    return isTooLong ? `names in HDFS have at most ${nameBytesMax} bytes` : null;
  },
};

/** Throws ConfigError. */
function targetOf(given: Options): { readonly address: HdfsAddress; readonly layout: FileLayout } {
  const urls = given["store.url"] || given["hdfs.url"];
  if (!urls) throw new ConfigError('Missing required configuration "hdfs.url".', "hdfs.url");
  if (given["topics.dir"].includes("${")) {
    throw new ConfigError(
      "topics.dir cannot have placeholders. Each topic gets a folder in it.",
      "topics.dir",
    );
  }
  return {
    address: hdfsAddress(urls, given["store.url"] ? "store.url" : "hdfs.url"),
    layout: new FileLayout(given, naming, given["hdfs.compression.type"] === "gzip" ? -1 : null),
  };
}

export const hdfsSink: Sink = sink({
  name: "hdfs-sink",
  help: "Writes records to files in HDFS, through WebHDFS.",
  options,
  restoresTypes,
  check: (context) => problemsOf(() => targetOf(context.options)),
  open(context) {
    const { address, layout } = targetOf(context.options);
    const store = new WebHdfsStore(address, context.options["hdfs.user"], context.signal);
    return new StorageWriter(context, layout, store);
  },
  explain(records, context) {
    const { address, layout } = targetOf(context.options);
    return layout.explain(records, address.folder);
  },
});
