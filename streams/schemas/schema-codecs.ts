// core: finds and replaces the schema codec inside a codec. A schema codec is one with `bind`, such as
// `avro(...)`. Streams wraps codecs for windows, updates and joins; each wrapper has one inner codec.
import { recipeOf, withRecipe } from "../../client/core.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { AnyCodec } from "../topology/operator.ts";

export type Part = "key" | "value";

export const parts = ["key", "value"] as const;

/** Null if the codec needs no registry. */
export function schemaCodecOf(codec: AnyCodec): AnyCodec | null {
  const recipe = recipeOf(codec);
  if (recipe?.kind === "wrapper") return schemaCodecOf(recipe.inner);
  return typeof codec?.bind === "function" ? codec : null;
}

export function hasSchemas({ key, value }: Pick<StoreSpec, Part>): boolean {
  return schemaCodecOf(key) !== null || schemaCodecOf(value) !== null;
}

/** The parts that have a schema codec. */
export function registeredParts(codecs: Pick<StoreSpec, Part>): Part[] {
  return parts.filter((part) => schemaCodecOf(codecs[part]) !== null);
}

/** The same wrappers around another codec. A codec that needs no registry is returned as it is. */
export function replaceSchemaCodec(codec: AnyCodec, replace: (inner: AnyCodec) => AnyCodec): AnyCodec {
  if (schemaCodecOf(codec) === null) return codec;
  const recipe = recipeOf(codec);
  return recipe?.kind === "wrapper" ? recipe.wrap(replaceSchemaCodec(recipe.inner, replace)) : replace(codec);
}

/** Records that `codec` is `wrap(inner)`. */
export function asWrapper<T extends AnyCodec>(codec: T, wrap: (inner: AnyCodec) => T, inner: AnyCodec): T {
  return withRecipe(codec, { kind: "wrapper", id: wrap.name, inner, wrap });
}
