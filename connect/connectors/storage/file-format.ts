// A format of the files in S3 and HDFS.
import type { Data } from "../../data/schema.ts";

export interface Row<Content = unknown> {
  readonly content: Content;
  /** An estimate of its memory. */
  readonly bytes: number;
  /** Only rows of the same layout can share a file. */
  readonly layout: string;
}

export interface FileFormat<Content = unknown> {
  readonly extension: string;
  readonly contentType: string;
  /** Await it before the first `row`. */
  load?(): Promise<void>;
  /** Throws DataError. */
  row(data: Data): Row<Content>;
  /** The same rows always give the same bytes. */
  encode(rows: readonly Content[]): Promise<Uint8Array>;
}
