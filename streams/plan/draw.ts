// core: a picture of an application in the form that is asked for.
import type { StreamsDefinition } from "../dsl/definition.ts";
import { describeOperators, drawOperators, type FactsOf, mermaidOf } from "./picture.ts";
import { svgOf } from "./picture-svg.ts";

export type PictureFormat = "text" | "mermaid" | "svg";

/** `factsOf`: what is known of the topics while the application runs. */
export function draw(app: StreamsDefinition, format: PictureFormat = "text", factsOf?: FactsOf): string {
  if (format === "text") return describeOperators(app, factsOf).text;
  const drawing = drawOperators(app, factsOf);
  return format === "svg" ? svgOf(drawing) : mermaidOf(drawing);
}
