// core: chooses the codecs of stores and internal topics. They hold decoded keys and values, so they cannot
// simply reuse the codec of a source topic: its schema would transform a value a second time.
import { int64, recipeOf, withRecipe } from "../../client/core.ts";
import { topologyError } from "../errors.ts";
import type { AnyCodec } from "../topology/operator.ts";
import { decodedJson, jsonCodec, jsonKeyCodec, type NumberCodec } from "./internal-json.ts";

export { jsonCodec };

/**
 * What is known about the codec of a stream's keys or values. "json": a user function returned them, and no
 * codec was chosen. "mixed": streams with incompatible codecs were merged.
 */
export type NodeCodec = AnyCodec | "json" | "mixed";

export const countCodec: NumberCodec = withRecipe(
  { ...int64(), holds: (value: number) => Number.isSafeInteger(value) && !Object.is(value, -0) },
  { kind: "primitive" },
);

/** The codec with which `operator` stores or repartitions the keys or values of a stream. */
export function codecFor(codec: NodeCodec, part: "key" | "value", operator: string): AnyCodec {
  if (codec === "json") return part === "key" ? jsonKeyCodec : jsonCodec;
  if (codec !== "mixed") return internalCodec(codec, part === "key");
  const text = `${operator}: it follows streams with different codecs for their ${part}s`;
  throw topologyError(`${text}; choose one with .codecs({ ${part}: ... })`);
}

/**
 * A codec with the same name and bytes that round-trips decoded values. A custom codec is expected to do that
 * already.
 */
export function internalCodec(codec: AnyCodec, isKey = false): AnyCodec {
  const recipe = recipeOf(codec);
  if (recipe?.kind === "json") return decodedJson(recipe, isKey);
  return recipe?.kind === "wrapper" ? recipe.wrap(internalCodec(recipe.inner, isKey)) : codec;
}

/** True if the schema of a JSON codec changes or adds something when it reads these bytes. */
export function isChangedBySchema(codec: AnyCodec, bytes: Uint8Array): boolean {
  const differs = (output: unknown, input: unknown): boolean => {
    if (typeof output !== "object" || output === null || typeof input !== "object" || input === null)
      return output !== undefined && !Object.is(output, input);
    if (Object.getPrototypeOf(output) !== Object.getPrototypeOf(input)) return true;
    return Object.entries(output).some(([name, part]) => differs(part, Reflect.get(input, name)));
  };
  return differs(codec.decode(bytes), internalCodec(codec, true).decode(bytes));
}

/** True for `json(schema)`, also inside a wrapper. */
export function hasJsonSchema(codec: AnyCodec): boolean {
  const recipe = recipeOf(codec);
  if (recipe?.kind === "wrapper") return hasJsonSchema(recipe.inner);
  return recipe?.kind === "json" && recipe.schemas.some((schema) => schema !== null);
}

/** The codec of merged streams. */
export function mixedCodec(codecs: readonly NodeCodec[]): NodeCodec {
  return codecs.reduce((merged, next) => {
    if (merged === next) return merged;
    if (merged === "mixed" || next === "mixed") return "mixed";
    const first = merged === "json" ? jsonCodec : merged;
    const other = next === "json" ? jsonCodec : next;
    // A JSON stream adopts the codec of the stream it is merged into. A value that the codec rejects fails.
    return commonCodec(first, other) ?? (other.name === "json" ? first : "mixed");
  });
}

/** A codec for the decoded values of both, with the name and bytes of `one`. Null if there is none. */
function commonCodec(one: AnyCodec, other: AnyCodec): AnyCodec | null {
  if (one === other) return one;
  const left = recipeOf(one);
  const right = recipeOf(other);
  // Null keys and values never reach an internal codec, so `nullable` makes no difference.
  if (right?.kind === "wrapper" && right.id === "nullable") return commonCodec(one, right.inner);
  if (left?.kind === "wrapper") {
    const isSameWrapper = right?.kind === "wrapper" && right.id === left.id;
    if (!isSameWrapper && left.id !== "nullable") return null;
    const inner = commonCodec(left.inner, isSameWrapper ? right.inner : other);
    return inner === null ? null : left.wrap(inner);
  }
  if (left?.kind === "json" && right?.kind === "json")
    return decodedJson({
      schemas: [...new Set([...left.schemas, ...right.schemas])],
      hasLongIntegers: left.hasLongIntegers === true || right.hasLongIntegers === true,
      hasBigints: left.hasBigints === true || right.hasBigints === true,
      isDynamic: left.isDynamic === true || right.isDynamic === true,
      read: left.read ?? right.read,
    });
  return left?.kind === "primitive" && right?.kind === "primitive" && one.name === other.name ? one : null;
}
