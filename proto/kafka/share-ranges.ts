// core: the unfinished records of a share-partition, as they are stored and as mirrors copy them.
import { type FieldSchema, field, list } from "./schema.ts";

/** ShareRange in peer.proto explains the fields. */
export function shareRanges(versions: string): FieldSchema {
  return list("ranges", "Range", versions, [
    field("first", "int64", "0+"),
    field("last", "int64", "0+"),
    field("state", "int8", "0+"),
    field("deliveryCount", "int16", "0+"),
    field("failures", "int32", "0+; tag 0"),
    field("dueMs", "int64", "0+; tag 1"),
    field("sparedSinceMs", "int64", "0+; tag 2"),
    field("isHeld", "bool", "0+; tag 3"),
    field("sparedFailures", "int32", "0+; tag 4"),
  ]);
}
