// shell: warns about extra brokers that the cluster knows, but that their node no longer starts. The node has
// to choose its brokers before it has the metadata, and their folders do not show every replica: a partition
// that was never written has none, and a folder can be lost.
import type { Log } from "../../base/ports/log.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";

const namesMax = 10;

export class StrandedReplicas {
  readonly #nodeId: number;
  readonly #startedIds: readonly number[];
  readonly #log: Pick<Log, "warn">;
  readonly #warned = new Map<number, string>();
  #checkedEnd = -1;

  constructor(nodeId: number, startedIds: readonly number[], log: Pick<Log, "warn">) {
    this.#nodeId = nodeId;
    this.#startedIds = startedIds;
    this.#log = log;
  }

  /**
   * Warns once, and again when the partitions change: a broker that has crashed gets new ones until it is
   * fenced. Returns false if no such broker is registered, so that no further check is needed.
   */
  check(image: MetadataImage): boolean {
    const absent = [...image.brokers.values()].filter(
      ({ id, parentId }) => parentId === this.#nodeId && !this.#startedIds.includes(id),
    );
    if (image.end !== this.#checkedEnd) for (const { id } of absent) this.#warn(id, partitionsOn(image, id));
    this.#checkedEnd = image.end;
    return absent.length > 0;
  }

  #warn(id: number, names: readonly string[]): void {
    const more = names.length > namesMax ? ` and ${names.length - namesMax} more` : "";
    const start = `broker ${id} of this node is not started, because ottla.brokers.per.node is too low`;
    const text =
      names.length === 0
        ? `${start}. It has no replicas; to retire it, run \`ottla broker remove ${id}\``
        : `${start}, so its replicas are offline: ${names.slice(0, namesMax).join(", ")}${more}. ` +
          "Raise the setting again and restart this node. To retire the broker, then run " +
          `\`ottla broker drain ${id}\`, lower the setting, restart, and run \`ottla broker remove ${id}\``;
    if (this.#warned.get(id) !== text) this.#log.warn({ broker: id }, text);
    this.#warned.set(id, text);
  }
}

function partitionsOn({ topics }: MetadataImage, id: number): string[] {
  return [...topics.values()].flatMap(({ name, partitions }) =>
    partitions.filter(({ replicas }) => replicas.includes(id)).map(({ partition }) => `${name}-${partition}`),
  );
}
