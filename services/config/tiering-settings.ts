// core: the settings of tiered storage, for brokers and for topics.
import { tieringConfigs } from "../../cluster/metadata/tiers.ts";
import { boolean, long, longMaxText, setting, string } from "./setting-types.ts";

/** All but the first can change while a broker runs. */
export const tieringSettings = [
  setting(
    "ottla.remote.url",
    string,
    null,
    "The store for tiered storage, the same for all brokers: s3://BUCKET/PREFIX, or a shared folder. " +
      "Credentials, region and endpoint come from the AWS SDK's usual sources.",
  ),
  setting(
    "ottla.remote.upload.interval.ms",
    long(0),
    "900000",
    "How long records wait for their upload if they do not fill an object sooner.",
  ),
  setting(
    "remote.log.manager.copy.max.bytes.per.second",
    long(1),
    longMaxText,
    "The maximum number of bytes per second that this broker uploads.",
  ),
  setting(
    "remote.log.manager.fetch.max.bytes.per.second",
    long(1),
    longMaxText,
    "The maximum number of bytes per second that this broker downloads, for all readers together.",
  ),
  setting(
    tieringConfigs.mayDelete,
    boolean,
    "true",
    "Whether brokers delete expired records and deleted topics from the store. The cluster sets it to " +
      "false after its metadata was recovered or restored.",
  ),
] as const;

const localMs = "How long a tiered topic keeps uploaded records on the brokers' disks. -2: as long as";
const localBytes = "The size above which a tiered partition deletes uploaded segments from the disks. -2: as";

export const localRetentionDefaults = [
  setting("log.local.retention.ms", long(-2), "-2", `${localMs} log.retention.ms.`),
  setting("log.local.retention.bytes", long(-2), "-2", `${localBytes} log.retention.bytes.`),
] as const;

export const topicTieringSettings = [
  setting(
    tieringConfigs.enable,
    boolean,
    "false",
    "Whether records are uploaded to the brokers' ottla.remote.url. If it was set while there was no " +
      "store, it applies once you set it again. After it is switched off, remote records stay readable " +
      "until they expire.",
  ),
  setting(
    "remote.log.copy.disable",
    boolean,
    "false",
    "Stops uploads and local retention. Remote records stay readable until they expire.",
  ),
  setting(
    tieringConfigs.deleteOnDisable,
    boolean,
    "false",
    `Whether the remote records are deleted once ${tieringConfigs.enable} is false.`,
  ),
  setting("local.retention.ms", long(-2), null, `${localMs} retention.ms.`),
  setting("local.retention.bytes", long(-2), null, `${localBytes} retention.bytes.`),
] as const;

/** Disks are freed by whole segments, so a tiered topic has smaller ones unless its size is set. */
export const tieredSegmentBytes = 128 * 1024 * 1024;
