// shell: finds records that reach the source after their topic has moved. Nothing can make Apache Kafka
// read-only, nor a cluster that comes back after a failover.
import { type MirrorEnds, offsetSums } from "./ends.ts";
import { schemasTopic } from "./selection.ts";
import type { SurveyedTopic } from "./survey.ts";

export class LateWrites {
  /** A failover does not know the source's ends, so the first ones that are seen afterwards count. */
  #firstEnds = new Map<string, number>();

  async find({ source }: MirrorEnds, topics: readonly SurveyedTopic[]): Promise<string[]> {
    const moved = topics.filter(({ action }) => action === "moved");
    const ends = await offsetSums(
      source,
      moved.map((one) => one.source!),
      "end",
    );
    this.#firstEnds = new Map([...ends].map(([name, end]) => [name, this.#firstEnds.get(name) ?? end]));
    return moved.flatMap(({ name, target }) => {
      const { sourceEnd, sinceMs } = target!.mirror!;
      if (ends.get(name)! <= (sourceEnd < 0 ? this.#firstEnds.get(name)! : sourceEnd)) return [];
      const remedy =
        name === schemasTopic
          ? "Newer records may be decoded wrongly here: compare both sides with `ottla schemas export`"
          : "These records are not copied: move their producer here, and send them again";
      const since = new Date(sinceMs).toISOString();
      return [`topic ${name} was written to at the source after it moved at ${since}. ${remedy}`];
    });
  }
}
