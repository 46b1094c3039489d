// core: Ottla's own APIs for `ottla mirror`: DescribeMirrors, AlterMirrors, MirrorAppend.
import { topicMirrorFields } from "../../mirror.ts";
import { defineApi, firstPrivateApiKey } from "../api.ts";
import { field, list, struct } from "../schema.ts";

const versions = { versions: "0", flexible: "0+", offered: "0" };
const error = [field("errorCode", "int16", "0+"), field("errorMessage", "string", "0+; null 0+; = null")];
const topic = [field("name", "string", "0+"), field("topicId", "uuid", "0+")];
const mirror = struct("mirror", "TopicMirror", "0+", topicMirrorFields);

export const DescribeMirrors = defineApi("DescribeMirrors", {
  key: firstPrivateApiKey,
  ...versions,
  request: [field("notePrefix", "string", "0+")],
  response: [
    ...error,
    // All times of a mirror are on the brokers' clock.
    field("nowMs", "int64", "0+"),
    list("topics", "MirroredTopic", "0+", [...topic, field("partitions", "int32", "0+"), mirror]),
    list("notes", "MirrorNote", "0+", [field("key", "string", "0+"), field("value", "string", "0+")]),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

export const AlterMirrors = defineApi("AlterMirrors", {
  key: firstPrivateApiKey + 1,
  ...versions,
  request: [
    list("topics", "MirrorChange", "0+", [
      ...topic,
      // The change is refused unless the topic is in this state, or already in the new one.
      field("expectedState", "string", "0+"),
      mirror,
      // Without a topic id, the topic is created with these, and is never writable in between.
      field("numPartitions", "int32", "0+; = -1"),
      field("replicationFactor", "int16", "0+; = -1"),
      list("configs", "MirrorConfig", "0+", [field("name", "string", "0+"), field("value", "string", "0+")]),
    ]),
    list("notes", "MirrorNote", "0+", [
      field("key", "string", "0+"),
      field("value", "string", "0+; null 0+"),
    ]),
  ],
  response: [...error, list("topics", "MirrorChangeResult", "0+", [field("name", "string", "0+"), ...error])],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});

/** The results are in the order of the request. */
export const MirrorAppend = defineApi("MirrorAppend", {
  key: firstPrivateApiKey + 2,
  ...versions,
  request: [
    field("timeoutMs", "int32", "0+"),
    list("partitions", "MirrorAppendPartition", "0+", [
      field("topicId", "uuid", "0+"),
      field("partition", "int32", "0+"),
      // -1 changes nothing, and asks where the log ends.
      field("expectedEnd", "int64", "0+; = -1"),
      field("logStartOffset", "int64", "0+"),
      // Producers whose open transactions are not aborted when the log skips to `logStartOffset`.
      field("continuing", "[]int64", "0+"),
      field("records", "records", "0+; null 0+"),
    ]),
  ],
  response: [
    ...error,
    list("partitions", "MirrorAppendResult", "0+", [
      ...error,
      // The state of the topic that this leader acts on.
      field("state", "string", "0+"),
      field("logStartOffset", "int64", "0+"),
      field("lastStableOffset", "int64", "0+"),
      field("highWatermark", "int64", "0+"),
      field("logEndOffset", "int64", "0+"),
      // With `expectedEnd` -1: the fingerprint of the last batch, if there is one.
      field("lastBatch", "bytes", "0+; null 0+; = null"),
    ]),
  ],
  errorResponse: (_, { code, message }) => ({ errorCode: code, errorMessage: message }),
});
