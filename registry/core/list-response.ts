// core: a response with a JSON array that may be too long to make at once.
import type { RegistryRequest, RegistryResponse } from "./exchange.ts";
import { jsonOf } from "./kept-json.ts";
import { textResponse } from "./responses.ts";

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

export function listResponse(items: Iterable<unknown>, request: RegistryRequest): RegistryResponse {
  const rest = piecesOf(items);
  const response = textResponse(200, rest.next().value!, request);
  return response.body.length <= pieceLength ? response : { ...response, rest };
}
