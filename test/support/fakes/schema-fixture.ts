// test: a fake cluster with a small schema registry in virtual time, and a codec whose payload is text.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { HttpCall, HttpResponse } from "../../../base/ports/http.ts";
import { sleep } from "../../../base/with-timeout.ts";
import type { Codec } from "../../../client/topics/codecs.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { withIdPrefix } from "../../../proto/schemas/framing.ts";
import { type SchemaCodecOptions, schemaCodec } from "../../../registry/codecs/schema-codec.ts";
import { TransactionFixture } from "./transaction-fixture.ts";

export function framed(id: number, text: string): Buffer {
  return withIdPrefix(id, Buffer.from(text));
}

/** With `id` or `useLatest`, it appends the text of that schema to each value. */
export function textCodec(text = "own", options: SchemaCodecOptions = {}): Codec<string> {
  const write = (value: string): Uint8Array => {
    if (typeof value !== "string") throw new Error("it is not text");
    return framed(0, value);
  };
  return schemaCodec<string>(
    {
      caller: "text",
      name: "text",
      schema: { type: "AVRO", text, imports: [] },
      recordName: "shop.Text",
      write,
      writerFor: (schema) => (value) => write(`${value} ${schema.text}`),
      readerFor: () => (bytes, start) => Buffer.from(bytes.subarray(start)).toString(),
    },
    options,
  );
}

export const answer = (status: number, body: unknown): HttpResponse => ({
  status,
  body: JSON.stringify(body),
});

export class SchemaFixture extends TransactionFixture {
  /** The id of a schema is its index plus one. */
  readonly schemas = ["first", "second"];
  readonly calls: HttpCall[] = [];
  /** Null lets the registry answer. */
  fault: (call: HttpCall) => HttpResponse | "away" | "silent" | null = () => null;
  readonly env: ClientEnv = { ...this.cluster.client, http: { request: (call) => this.#respond(call) } };
  readonly connection = { bootstrap: this.cluster.bootstrap, schemaRegistry: "http://registry.test" };

  constructor() {
    super("newer");
  }

  /** Appends one batch. */
  put(partition: number, ...values: readonly Uint8Array[]): void {
    const records = values.map((value) => ({ key: null, value, timestamp: 1 }));
    this.cluster.log("in", partition).append(buildBatch({ records, codecs: this.env.codecs }));
  }

  pass(ms: number): Promise<void> {
    return this.world.run(sleep(this.env.clock, ms));
  }

  async #respond(call: HttpCall): Promise<HttpResponse> {
    this.calls.push(call);
    await sleep(this.env.clock, 2);
    const fault = this.fault(call);
    if (fault === "away") throw new Error("connect ECONNREFUSED");
    if (fault === "silent") return await new Promise(() => {});
    if (fault !== null) return fault;
    const { pathname } = new URL(call.url);
    if (call.method === "GET") {
      const id = pathname.endsWith("/latest") ? this.schemas.length : Number(pathname.split("/").at(-1));
      const schema = this.schemas[id - 1];
      return schema === undefined ? notFound : answer(200, { schema, id, subject: "s", version: id });
    }
    const { schema } = JSON.parse(call.body!);
    if (pathname.endsWith("/versions") && !this.schemas.includes(schema)) this.schemas.push(schema);
    const id = this.schemas.indexOf(schema) + 1;
    return id === 0 ? notFound : answer(200, { schema, id, subject: "s", version: id });
  }
}

const notFound = answer(404, { error_code: 40403, message: "Schema not found" });
