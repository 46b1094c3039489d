// core: what an API of the Kafka protocol consists of: its key, the fields of its messages, the versions that
// brokers offer, and the response that carries an error. The definitions are in apis/, the list of them is in
// apis.ts.
//
// Source: https://kafka.apache.org/protocol#protocol_messages; for error codes the notes on versions in
// Kafka's message schemas, KIP-112, KIP-207 and KIP-599
import { ErrorCode, type ErrorName } from "../errors.ts";
import type { ApiMessages } from "./generated/messages.ts";
import {
  type FieldSchema,
  type Input,
  type MessageKind,
  type MessageSchema,
  message,
  parseVersions,
  type StructSchema,
  type VersionRange,
} from "./schema.ts";

export type ApiName = keyof ApiMessages;

/** The decoded request and response of an API, by its name. */
export type RequestOf<Name extends ApiName> = ApiMessages[Name]["request"];
export type ResponseOf<Name extends ApiName> = ApiMessages[Name]["response"];

/** APIs from this key on are Ottla's own. Brokers name them only to Ottla's client. */
export const firstPrivateApiKey = 10_000;

/** The versions that brokers name in their ApiVersions response. */
export interface OfferedVersions extends VersionRange {
  /**
   * Requests in older versions are refused although the range includes them. librdkafka up to 2.0.2 enables
   * features by the range alone and never sends these versions: Produce 0 enables gzip and snappy.
   */
  readonly serveFrom: number;
}

/** An error that applies to a whole request. */
export interface RequestError {
  readonly code: number;
  readonly message: string;
}

/**
 * An error code that clients know only since a version of the API. Older clients would take it for a final
 * failure, so they get the code that brokers sent before.
 */
interface NewError {
  readonly error: ErrorName;
  readonly since: number;
  readonly before: ErrorName;
}

export interface ApiDefinition<Req = unknown, Res = unknown> {
  readonly key: number;
  readonly name: string;
  readonly request: MessageSchema<Req>;
  readonly response: MessageSchema<Res>;
  /** Null: brokers do not serve this API to clients. */
  readonly offered: OfferedVersions | null;
  /** The method of BrokerApi that serves it. */
  readonly operation: string;
  /** Call `buildErrorResponse` instead, which knows when the connection has to be closed. */
  readonly errorResponse: ((request: unknown, error: RequestError) => unknown) | null;
  readonly newErrors: readonly NewError[];
}

export interface ServedApi<Req = unknown, Res = unknown> extends ApiDefinition<Req, Res> {
  readonly offered: OfferedVersions;
}

interface ApiOptions<Name extends ApiName> {
  readonly key: number;
  /** The versions that the fields describe, of the request and of the response. */
  readonly versions: string;
  /** The first flexible version (KIP-482), as "3+", or "none". */
  readonly flexible: string;
  readonly request: readonly FieldSchema[];
  readonly response: readonly FieldSchema[];
  /**
   * Null: this request cannot be answered with an error. Most responses have no field for an error of the
   * whole request, so every item carries it.
   */
  readonly errorResponse?: (request: RequestOf<Name>, error: RequestError) => Input<ResponseOf<Name>> | null;
  readonly newErrors?: readonly NewError[];
}

interface ServedApiOptions<Name extends ApiName> extends ApiOptions<Name> {
  readonly offered: string;
  readonly serveFrom?: number;
}

export function defineApi<Name extends ApiName>(
  name: Name,
  options: ServedApiOptions<Name>,
): ServedApi<RequestOf<Name>, ResponseOf<Name>>;
export function defineApi<Name extends ApiName>(
  name: Name,
  options: ApiOptions<Name>,
): ApiDefinition<RequestOf<Name>, ResponseOf<Name>>;
export function defineApi<Name extends ApiName>(
  name: Name,
  options: ApiOptions<Name> & Partial<ServedApiOptions<Name>>,
): ApiDefinition<RequestOf<Name>, ResponseOf<Name>> {
  const { key, versions, flexible, offered, errorResponse } = options;
  const schema = <T>(kind: MessageKind, suffix: string, fields: readonly FieldSchema[]): MessageSchema<T> =>
    message<T>(`${name}${suffix}`, { kind, versions, flexible }, fields);
  const range = offered === undefined ? null : parseVersions(offered);
  return {
    key,
    name,
    request: schema("request", "Request", options.request),
    response: schema("response", "Response", options.response),
    offered: range && { min: range.min, max: range.max, serveFrom: options.serveFrom ?? range.min },
    operation: name.charAt(0).toLowerCase() + name.slice(1),
    errorResponse: (errorResponse as ApiDefinition["errorResponse"] | undefined) ?? null,
    newErrors: options.newErrors ?? [],
  };
}

/** Whether brokers accept requests of this API in this version. */
export function isVersionServed({ offered }: ApiDefinition, version: number): boolean {
  return offered !== null && version >= offered.serveFrom && version <= offered.max;
}

/**
 * The error response to `request`. Null: close the connection instead. Either the response
 * has no field for the error, or it is NETWORK_EXCEPTION, which clients conclude from a lost connection.
 */
export function buildErrorResponse(api: ApiDefinition, request: unknown, error: RequestError): unknown {
  if (error.code === ErrorCode.NETWORK_EXCEPTION || api.errorResponse === null) return null;
  return api.errorResponse(request, error);
}

/** Replaces, in `response` itself, the error codes that clients of this version do not know. */
export function replaceNewErrors(api: ApiDefinition, version: number, response: unknown): void {
  if (api.newErrors.every(({ since }) => version >= since)) return;
  let fields = codeFieldsByApi.get(api);
  if (fields === undefined) {
    fields = codeFieldsOf(api.response);
    codeFieldsByApi.set(api, fields);
  }
  replaceCodes(response, fields, api, version);
}

/** A field of a response that is an error code, or a struct or list of structs that contains one. */
interface CodeField {
  readonly name: string;
  /** Null for the error code itself. */
  readonly inner: readonly CodeField[] | null;
}

/** The second one is that of AddPartitionsToTxn. */
const errorCodeNames = ["errorCode", "partitionErrorCode"];

/** Derived once from the schema, because most clients need it for every Produce response. */
const codeFieldsByApi = new WeakMap<ApiDefinition, readonly CodeField[]>();

function codeFieldsOf({ fields }: StructSchema): CodeField[] {
  return fields.flatMap(({ name, type }): CodeField[] => {
    if (typeof type === "string") return errorCodeNames.includes(name) ? [{ name, inner: null }] : [];
    const inner = codeFieldsOf(type);
    return inner.length === 0 ? [] : [{ name, inner }];
  });
}

function replaceCodes(
  value: unknown,
  fields: readonly CodeField[],
  api: ApiDefinition,
  version: number,
): void {
  if (typeof value !== "object" || value === null) return;
  if (Array.isArray(value)) {
    for (const item of value) replaceCodes(item, fields, api, version);
    return;
  }
  const struct = value as Record<string, unknown>;
  for (const { name, inner } of fields) {
    const found = struct[name];
    if (inner !== null) replaceCodes(found, inner, api, version);
    else if (found !== undefined && found !== ErrorCode.NONE) struct[name] = knownCode(found, api, version);
  }
}

function knownCode(code: unknown, { newErrors }: ApiDefinition, version: number): unknown {
  const tooNew = newErrors.find(({ error, since }) => version < since && ErrorCode[error] === code);
  return tooNew === undefined ? code : ErrorCode[tooNew.before];
}
