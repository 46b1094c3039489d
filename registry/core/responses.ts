// core: responses and error codes of the REST API.
import { limits } from "../../base/limits.ts";
import type { RegistryRequest, RegistryResponse } from "./exchange.ts";

/** Leaves room for the escapes that a schema needs inside JSON. */
export const requestBytesMax: number = 4 * limits.schemaBytesMax;

/** The first is the default. */
export const mediaTypes: readonly string[] = [
  "application/vnd.schemaregistry.v1+json",
  "application/vnd.schemaregistry+json",
  "application/json",
];

/** The HTTP status is the first three digits. */
export const errorCodes = {
  badRequest: 400,
  noRoute: 404,
  wrongMethod: 405,
  wrongMediaType: 415,
  noSubject: 40401,
  noVersion: 40402,
  noSchema: 40403,
  subjectSoftDeleted: 40404,
  subjectNotSoftDeleted: 40405,
  versionSoftDeleted: 40406,
  versionNotSoftDeleted: 40407,
  noConfig: 40408,
  noMode: 40409,
  incompatible: 40901,
  invalidSchema: 42201,
  invalidVersion: 42202,
  invalidConfig: 42203,
  invalidMode: 42204,
  notPermitted: 42205,
  stillReferenced: 42206,
  invalidSubject: 42208,
  tooLarge: 42209,
  /** Ottla's own, for `complete=true`. */
  incomplete: 42290,
  storage: 50001,
  timeout: 50002,
  forwarding: 50003,
  noLeader: 50004,
  behind: 50301,
} as const;

/** Ends a decision with an error response. It never leaves the core. */
export class Refusal extends Error {
  readonly kind: keyof typeof errorCodes;
  readonly code: number;

  constructor(kind: keyof typeof errorCodes, message: string) {
    super(message);
    this.kind = kind;
    this.code = errorCodes[kind];
  }
}

/** A value from a request, for a message. */
export function quoted(value: unknown): string {
  if (typeof value === "object" && value !== null) return Array.isArray(value) ? "a list" : "an object";
  if (typeof value !== "string") return String(value);
  return JSON.stringify(value.length > 200 ? `${value.slice(0, 200)}…` : value);
}

/** Without parameters such as `charset`. */
export function bareMediaType(header: string): string {
  return header.split(";", 1)[0]!.trim().toLowerCase();
}

export function textResponse(status: number, body: string, request?: RegistryRequest): RegistryResponse {
  const accepted = (request?.headers.accept ?? "").split(",").map(bareMediaType);
  const type = accepted.find((each) => mediaTypes.includes(each)) ?? mediaTypes[0]!;
  return { status, headers: { "content-type": type }, body };
}

export function errorResponse(code: number, message: string, request?: RegistryRequest): RegistryResponse {
  const status = Number(String(code).slice(0, 3));
  return textResponse(status, JSON.stringify({ error_code: code, message }), request);
}
