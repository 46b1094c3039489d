// core: the note about topics whose compression.type is not applied, because an earlier release stored it.
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { dormantCompressionMark } from "../../cluster/metadata/metadata-version.ts";
import type { NodeProblem } from "../problems/node-problem.ts";

const text =
  "some topics do not apply their compression.type, because it dates from before release 0.5. Once their " +
  "consumers have that codec, set it again with `ottla config set`; otherwise set it to producer";

export function dormantCompressionNotes({ configs }: MetadataImage): NodeProblem[] {
  const names: string[] = [];
  for (const [key, values] of configs)
    if (values.has(dormantCompressionMark)) names.push(key.slice("topic:".length));
  const detail = names.slice(0, 10).join(", ") + (names.length > 10 ? ` and ${names.length - 10} more` : "");
  return names.length === 0 ? [] : [{ kind: "compression-dormant", text, detail, isNote: true }];
}
