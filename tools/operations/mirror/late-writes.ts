// shell: finds records that reach the source after their topic has moved. Nothing can make Apache Kafka
// read-only, nor a cluster that comes back after a failover.
import { isRehearsal } from "../../../proto/mirror.ts";
import { type MirrorEnds, offsetSums } from "./ends.ts";
import { schemasTopic } from "./selection.ts";
import type { SurveyedTopic } from "./survey.ts";
import { originsIn, readSettings } from "./topic-settings.ts";

export class LateWrites {
  /** A failover does not know the source's ends, so the first ones that are seen afterwards count. */
  #firstEnds = new Map<string, number>();

  async find({ source }: MirrorEnds, topics: readonly SurveyedTopic[]): Promise<string[]> {
    const moved = topics.filter(({ action, target }) => action === "moved" && !isRehearsal(target!.mirror));
    const ends = await offsetSums(
      source,
      moved.map((one) => one.source!),
      "end",
    );
    this.#firstEnds = new Map([...ends].map(([name, end]) => [name, this.#firstEnds.get(name) ?? end]));
    const grown = moved.filter(({ name, target }) => {
      const { sourceEnd } = target!.mirror!;
      return ends.get(name)! > (sourceEnd < 0 ? this.#firstEnds.get(name)! : sourceEnd);
    });
    const read = await readSettings(
      source,
      grown.map(({ name }) => name),
    );
    return grown.flatMap(({ name, target }) => {
      const { origins, sinceMs } = target!.mirror!;
      const settings = read.get(name);
      // A mirror in the other direction may have started since the survey.
      if (settings && !(settings instanceof Error) && originsIn(settings).length > origins.length) return [];
      const remedy =
        name === schemasTopic
          ? "Newer records may be decoded wrongly here: compare both sides with `ottla schemas export`"
          : "These records are not copied: move their producer here, and send them again";
      const since = new Date(sinceMs).toISOString();
      return [`topic ${name} was written to at the source after it moved at ${since}. ${remedy}`];
    });
  }
}
