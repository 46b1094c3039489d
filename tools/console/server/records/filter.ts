// The conditions and decoders of a search, as a request has them.
import { conditionFields, conditionOperators } from "../../../../base/formats/conditions.ts";
import { decoderNames } from "../../../../base/formats/decoders.ts";
import { flag, object, oneOf, optional, text, type ValueOf } from "../input.ts";

export const conditionShape = object({
  field: oneOf(conditionFields),
  name: optional(text(1_000)),
  operator: oneOf(conditionOperators),
  text: optional(text(10_000)),
  isHex: optional(flag),
  isNot: optional(flag),
  ignoresCase: optional(flag),
  isOr: optional(flag),
});

export type Condition = ValueOf<typeof conditionShape>;

export const decoderFields = {
  keyDecoder: optional(oneOf(decoderNames)),
  valueDecoder: optional(oneOf(decoderNames)),
};
