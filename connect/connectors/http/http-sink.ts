// http-sink sends each record, or each batch of records, to an HTTP server.
import { createHash } from "node:crypto";
import { basicAuthorization } from "../../../base/text.ts";
import { type Problems, type Sink, type SinkContext, type SinkWriter, sink } from "../../connector.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { ConfigError, DataError, orElse } from "../../errors.ts";
import type { SinkRecord } from "../../record.ts";
import { lostDelete, Tombstones } from "../tombstones.ts";
import { DeliveryLedger } from "./delivery-ledger.ts";
import { OauthTokens } from "./oauth-tokens.ts";
import { failureText, type HttpResponse, itemsIn, parseHeaders, parseUrl, send } from "./request.ts";
import { type HttpSinkOptions, httpSinkOptions } from "./sink-options.ts";

/** Where requests go, and how they are authorized. */
interface Endpoint {
  readonly urlOf: (record: SinkRecord) => string;
  readonly sendsKeys: boolean;
  readonly headers: Headers;
  readonly tokens: OauthTokens | null;
  readonly sendsJsonArrays: boolean;
}

interface Outgoing {
  readonly record: SinkRecord;
  readonly url: string;
  readonly body: Uint8Array;
}

const strictUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Throws ConfigError. */
function endpointOf(options: HttpSinkOptions, signal: AbortSignal): Endpoint {
  const template = options["http.url"] ?? options["http.api.url"];
  if (template === null) {
    throw new ConfigError(
      'Missing required configuration "http.url" which has no default value.',
      "http.url",
    );
  }
  if (parseUrl(template, "http.url").host.includes("${key}")) {
    throw new ConfigError(
      "${key} can be in the path or the query of http.url, but not in the host",
      "http.url",
    );
  }
  const urlOf = (record: SinkRecord): string =>
    template.replace(/\$\{(topic|key)\}/g, (_all, name) =>
      urlPart(name, name === "topic" ? record.topic : keyText(record)),
    );
  const hasTokens = options["http.authorization.type"] === "oauth2" || options["auth.type"] === "oauth2";
  const headers = headersOf(options);
  const isArray = /\[\s*$/.test(options["batch.prefix"]) && options["batch.separator"].trim() === ",";
  const sendsJsonArrays =
    options["batching.enabled"] && isArray && /json/i.test(headers.get("content-type")!);
  const tokens = hasTokens ? new OauthTokens(options, signal) : null;
  return { urlOf, sendsKeys: template.includes("${key}"), headers, tokens, sendsJsonArrays };
}

function urlPart(name: string, text: string | null): string {
  // A URL parser resolves dot segments even if they are escaped.
  if (text === null || /^\.{0,2}$/.test(text) || !text.isWellFormed()) {
    throw new DataError(`its ${name} ${JSON.stringify(text)} cannot be part of a URL`);
  }
  return encodeURIComponent(text);
}

function keyText({ key, keySchema }: SinkRecord): string | null {
  if (key === null || typeof key === "string") return key;
  return jsonFormText(key, keySchema).replace(/^"(.*)"$/, "$1");
}

function headersOf(options: HttpSinkOptions): Headers {
  const one = (name: string, value: string, option: string): Headers =>
    parseHeaders([`${name}:${value}`], option);
  const { "http.headers.authorization": authorization, "connection.user": user } = options;
  if (options["http.authorization.type"] === "static" && authorization === null) {
    throw new ConfigError("the type static needs http.headers.authorization", "http.headers.authorization");
  }
  if (options["auth.type"] === "basic" && user === null) {
    throw new ConfigError("auth.type=basic needs connection.user", "connection.user");
  }
  const headers = one("content-type", options["http.headers.content.type"], "http.headers.content.type");
  const more = [
    ...parseHeaders(itemsIn(options["http.headers.additional"], ","), "http.headers.additional"),
    ...parseHeaders(itemsIn(options.headers, options["header.separator"]), "headers"),
    ...(authorization === null ? [] : one("authorization", authorization, "http.headers.authorization")),
  ];
  for (const [name, value] of more) headers.set(name, value);
  if (user !== null)
    headers.set("authorization", basicAuthorization(user, options["connection.password"] ?? ""));
  return headers;
}

/** Text and bytes stay as they are, except in a JSON array if they are not JSON themselves. */
function bodyOf({ value, valueSchema }: SinkRecord, isInArray: boolean): Uint8Array {
  const raw = typeof value === "string" && value.isWellFormed() ? Buffer.from(value) : value;
  if (raw instanceof Uint8Array) {
    const json = isInArray ? orElse(() => JSON.parse(strictUtf8.decode(raw)), undefined) : null;
    // A string without a schema has been parsed from JSON, so "42" is not meant as a number.
    const isString = typeof value === "string" && valueSchema === null;
    if (!isInArray || (isString ? json instanceof Object : json !== undefined)) return raw;
  }
  return Buffer.from(jsonFormText(value, valueSchema));
}

/** Records can be batched differently after a restart, so its key depends on all of its records. */
function idempotencyKey(batch: readonly Outgoing[]): string {
  const ids = batch.map(({ record }) => record.id);
  if (ids.length === 1) return ids[0]!;
  return `${ids[0]}+${createHash("sha256").update(ids.join()).digest("hex").slice(0, 16)}`;
}

class HttpWriter implements SinkWriter {
  readonly #context: SinkContext<HttpSinkOptions>;
  readonly #endpoint: Endpoint;
  readonly #ledgers = new Map<string, DeliveryLedger>();
  readonly #tombstones = new Tombstones();
  #isStopping = false;

  constructor(context: SinkContext<HttpSinkOptions>) {
    const { options, signal, warn } = context;
    this.#context = context;
    this.#endpoint = endpointOf(options, signal);
    const hasSize = options["batch.max.size"] !== httpSinkOptions["batch.max.size"].defaultValue;
    if (hasSize && !options["batching.enabled"])
      warn("batch.max.size has no effect without batching.enabled=true");
    if (this.#endpoint.tokens === null && options["oauth2.client.id"] !== null) {
      warn("the oauth2 options have no effect without http.authorization.type=oauth2");
    }
  }

  #ledger({ topic, partition }: { topic: string; partition: number }): DeliveryLedger {
    const name = `${topic}-${partition}`;
    const ledger = this.#ledgers.get(name) ?? new DeliveryLedger(this.#context.noteOf(topic, partition));
    this.#ledgers.set(name, ledger);
    return ledger;
  }

  safe(topic: string, partition: number): number {
    return this.#ledger({ topic, partition }).safe;
  }

  note(topic: string, partition: number): string {
    return this.#ledger({ topic, partition }).note;
  }

  release(topic: string, partition: number): void {
    this.#ledgers.delete(`${topic}-${partition}`);
  }

  stop(): void {
    this.#isStopping = true;
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    const { options, flags } = this.#context;
    if (options["behavior.on.null.values"] === null && !this.#endpoint.sendsKeys) {
      for (const record of this.#tombstones.deletesIn(records))
        flags.raise(lostDelete(record, "http.url has no ${key}", "send"));
    }
    const byLedger = Map.groupBy(records, ({ origin }) => this.#ledger(origin));
    for (const [ledger, own] of byLedger) ledger.begin(own.map(({ origin }) => origin.offset));
    const outgoing: Outgoing[] = [];
    for (const record of records) {
      if (this.#ledger(record.origin).isFinished(record.origin.offset)) continue;
      const item = await this.#prepare(record);
      if (item !== null) outgoing.push(item);
    }
    if (options["batching.enabled"]) await this.#sendBatches(outgoing);
    else await this.#sendEach(outgoing);
    for (const ledger of byLedger.keys()) ledger.end();
  }

  /** Null if the record is not to be sent. */
  async #prepare(record: SinkRecord): Promise<Outgoing | null> {
    const { options, log } = this.#context;
    const behavior = record.value === null ? (options["behavior.on.null.values"] ?? "send") : "send";
    const { urlOf, sendsJsonArrays } = this.#endpoint;
    try {
      if (behavior === "send") return { record, url: urlOf(record), body: bodyOf(record, sendsJsonArrays) };
      if (behavior === "fail") throw new DataError("it is a tombstone; see behavior.on.null.values");
      if (behavior === "log") log(`skipped the tombstone ${record.id}`);
    } catch (error) {
      if (!(error instanceof DataError)) throw error;
      await this.#context.reject(record, error.message);
    }
    this.#ledger(record.origin).rejected(record.origin.offset);
    return null;
  }

  async #sendBatches(outgoing: readonly Outgoing[]): Promise<void> {
    const size = this.#context.options["batch.max.size"];
    // Only consecutive records share a batch, so that what has been delivered is a prefix of each partition.
    let batch: Outgoing[] = [];
    for (const [at, item] of outgoing.entries()) {
      batch.push(item);
      if (batch.length < size && outgoing[at + 1]?.url === item.url) continue;
      await this.#send(batch);
      batch = [];
    }
  }

  /** No request starts more than `requests.max` records after one in flight, which bounds the notes. */
  async #sendEach(outgoing: readonly Outgoing[]): Promise<void> {
    const window = this.#context.options["requests.max"];
    const started: Promise<void>[] = [];
    const latestByKey = new Map<string | null, Promise<void>>();
    const errors: unknown[] = [];
    for (const item of outgoing) {
      await started[started.length - window];
      if (errors.length > 0) break;
      const key = keyText(item.record);
      const previous = key === null ? undefined : latestByKey.get(key);
      const sending = Promise.resolve(previous)
        .then(() => (errors.length > 0 ? undefined : this.#send([item])))
        .catch((error: unknown) => void errors.push(error));
      latestByKey.set(key, sending);
      started.push(sending);
    }
    await Promise.all(started);
    if (errors.length > 0) throw errors[0];
  }

  async #send(batch: readonly Outgoing[]): Promise<void> {
    if (this.#isStopping) throw new Error("the task is stopping");
    const { options, reject } = this.#context;
    const response = await this.#request(batch);
    const status = String(response.status);
    const records = batch.map(({ record }) => record);
    if (response.isOk || options["accepted.statuses"].includes(status)) {
      for (const { origin } of records) this.#ledger(origin).delivered(origin.offset);
    } else if (!options["rejected.statuses"].includes(status)) {
      throw new Error(failureText(response));
    } else if (batch.length > 1) {
      // Bisecting isolates the bad records, so that the others are not lost with them.
      const half = Math.ceil(batch.length / 2);
      await this.#send(batch.slice(0, half));
      await this.#send(batch.slice(half));
    } else {
      const record = records[0]!;
      const hint = record.value === null ? "; it is a tombstone, see behavior.on.null.values" : "";
      await reject(record, failureText(response) + hint);
      this.#ledger(record.origin).rejected(record.origin.offset);
    }
  }

  async #request(batch: readonly Outgoing[]): Promise<HttpResponse> {
    const { options, signal } = this.#context;
    const { tokens } = this.#endpoint;
    const headers = new Headers([...this.#endpoint.headers]);
    if (!headers.has("idempotency-key")) headers.set("idempotency-key", idempotencyKey(batch));
    const request = {
      url: new URL(batch[0]!.url),
      method: options["request.method"],
      headers,
      body: options["batching.enabled"] ? this.#batchBody(batch) : batch[0]!.body,
      signal,
      timeoutMs: options["http.timeout"] * 1_000,
      discardsBody: true,
    };
    if (tokens === null) return await send(request);
    for (let attempt = 1; ; attempt++) {
      const token = await tokens.header();
      headers.set("authorization", token);
      const response = await send(request);
      if (response.status !== 401 || attempt === 2) return response;
      tokens.discard(token);
    }
  }

  #batchBody(batch: readonly Outgoing[]): Uint8Array {
    const {
      "batch.prefix": prefix,
      "batch.separator": between,
      "batch.suffix": suffix,
    } = this.#context.options;
    const parts = batch.flatMap(({ body }, at) => [Buffer.from(at === 0 ? prefix : between), body]);
    return Buffer.concat([...parts, Buffer.from(suffix)]);
  }
}

export const httpSink: Sink = sink({
  name: "http-sink",
  help: "Sends records to an HTTP server.",
  options: httpSinkOptions,
  check({ options, signal }): Problems {
    endpointOf(options, signal);
    return {};
  },
  open: (context) => new HttpWriter(context),
  explain(records, { options }) {
    const { urlOf, sendsJsonArrays } = endpointOf(options, AbortSignal.abort());
    return records.map((record) => {
      if (record.value === null && (options["behavior.on.null.values"] ?? "send") !== "send")
        return "nothing";
      const { origin, pathname } = new URL(urlOf(record));
      const body = Buffer.from(bodyOf(record, sendsJsonArrays)).toString("utf8");
      return `${options["request.method"]} ${origin}${pathname}  ${body}`;
    });
  },
});
