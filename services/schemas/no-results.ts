// core: the other fields of a response from the leader of _schemas that reports an error.
import type { SchemaReadResponse, SchemaWriteResponse } from "../../proto/peer/peer-api.ts";

export const noRecordsRead = {
  isFromStart: false,
  records: [],
  offset: 0,
  lastEpoch: -1,
  purgedEnd: 0,
  isAtEnd: false,
} satisfies Partial<SchemaReadResponse>;
export const nothingWritten = { status: 0, contentType: "", body: "" } satisfies Partial<SchemaWriteResponse>;
