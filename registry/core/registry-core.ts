// core: decides a request of the REST API on a state. state.ts explains how the folder works.
import { SchemaError } from "../formats/schema-error.ts";
import type { RegistryDecision, RegistryDeps, RegistryRequest, RegistryResponse } from "./exchange.ts";
import { jsonOf } from "./kept-json.ts";
import { takeOverRecords } from "./records.ts";
import { errorCodes, errorResponse, Refusal, textResponse } from "./responses.ts";
import type { RouteContext } from "./route-context.ts";
import { handlerOf, readCall } from "./routes.ts";
import type { Steps } from "./schema-jobs.ts";
import { SchemaParser } from "./schema-parser.ts";
import type { RegistryState } from "./state.ts";

/** Holds only caches, so one instance serves any generation of the state. */
export class RegistryCore {
  readonly #deps: RegistryDeps;
  readonly #parser: SchemaParser;
  readonly #keyHashes: RouteContext["keyHashes"] = { lookup: new WeakMap(), id: new WeakMap() };

  constructor(deps: RegistryDeps) {
    this.#deps = deps;
    this.#parser = new SchemaParser(deps.md5);
  }

  /** How many stored schemas `decide` keeps parsed. */
  get parsedCount(): number {
    return this.#parser.count;
  }

  /** Changes nothing. Bad input is a response, not an exception. Only a successful write has records. */
  decide(state: RegistryState, request: RegistryRequest): RegistryDecision {
    const steps = this.begin(state, request);
    let step = steps.next();
    while (!step.done) step = steps.next(this.#parser.run(step.value, () => false));
    const { rest = [], ...response } = step.value.response;
    return { ...step.value, response: { ...response, body: [response.body, ...rest].join("") } };
  }

  /** Like `decide`, but leaves all parsing to the caller, and a long list to be made piece by piece. */
  *begin(state: RegistryState, request: RegistryRequest): Steps<RegistryDecision> {
    try {
      const call = readCall(request);
      const begun = handlerOf(call.route)({ state, call, keyHashes: this.#keyHashes, deps: this.#deps });
      const outcome = "next" in begun ? yield* begun : begun;
      if ("text" in outcome) return { records: [], response: textResponse(200, outcome.text, request) };
      if ("items" in outcome) return { records: [], response: listResponse(outcome.items, request) };
      const { json, records = [] } = outcome;
      return {
        records: records.length === 0 ? [] : [...takeOverRecords(state), ...records],
        response: textResponse(200, jsonOf(json), request),
      };
    } catch (error) {
      if (error instanceof Refusal) {
        return { records: [], response: errorResponse(error.code, error.message, request) };
      }
      if (!(error instanceof SchemaError)) throw error;
      const message = `Invalid schema: ${error.message}`;
      return { records: [], response: errorResponse(errorCodes.invalidSchema, message, request) };
    }
  }
}

const pieceLength = 256 * 1024;

/** The text of a JSON array, in pieces. All but the last are longer than `pieceLength`. */
function* piecesOf(items: Iterable<unknown>): Generator<string, undefined> {
  let piece = "[";
  let separator = "";
  for (const item of items) {
    piece += separator + jsonOf(item);
    separator = ",";
    if (piece.length <= pieceLength) continue;
    yield piece;
    piece = "";
  }
  yield `${piece}]`;
}

/** A response with a JSON array that may be too long to serialize at once. */
function listResponse(items: Iterable<unknown>, request: RegistryRequest): RegistryResponse {
  const rest = piecesOf(items);
  const response = textResponse(200, rest.next().value!, request);
  return response.body.length <= pieceLength ? response : { ...response, rest };
}
