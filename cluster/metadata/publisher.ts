// shell: the committed metadata on a node that is not a controller. It builds the image from the journal and
// publishes each one to its subscribers, in order. A controller node has the image from its controller.
//
// The methods have the shape of cluster/machine's JournalEvents, so a journal can call them directly.
import type { Log } from "../../base/ports/log.ts";
import { applyRecords, type RecordEnvelope } from "./apply.ts";
import { deltaBetween, emptyImage, type MetadataDelta, type MetadataImage } from "./image.ts";
import { decodeImage, encodeImage } from "./metadata-machine.ts";
import { decodeRecord } from "./records.ts";

type MetadataSubscriber = (image: MetadataImage, delta: MetadataDelta) => void;

interface MetadataSnapshot {
  readonly end: number;
  readonly epoch: number;
  readonly bytes: Uint8Array;
}

interface PublisherOptions {
  readonly log: Log;
  /** Ends the process, when this node cannot read or apply the log. */
  readonly halt: (reason: string) => never;
  /** `store` is called after every `everyBytes` of committed records. */
  readonly snapshots?: { readonly everyBytes: number; store(snapshot: MetadataSnapshot): void };
}

export class MetadataPublisher {
  readonly #options: PublisherOptions;
  readonly #subscribers = new Set<MetadataSubscriber>();
  #image = emptyImage;
  #bytesSinceSnapshot = 0;

  constructor(options: PublisherOptions) {
    this.#options = options;
  }

  get image(): MetadataImage {
    return this.#image;
  }

  /** Calls `subscriber` after each change until the returned function is called. */
  subscribe(subscriber: MetadataSubscriber): () => void {
    this.#subscribers.add(subscriber);
    return () => this.#subscribers.delete(subscriber);
  }

  snapshot(): MetadataSnapshot {
    this.#bytesSinceSnapshot = 0;
    const { end, epoch } = this.#image;
    return { end, epoch, bytes: encodeImage(this.#image) };
  }

  onCommitted(entries: readonly { readonly envelope: RecordEnvelope; readonly value: Uint8Array }[]): void {
    if (entries.length === 0) return;
    const { image, delta } = this.#haltOnError("applying committed metadata", () => {
      const decoded = entries.map(({ envelope, value }) => ({ envelope, record: decodeRecord(value) }));
      return applyRecords(this.#image, decoded);
    });
    for (const { value } of entries) this.#bytesSinceSnapshot += value.length;
    this.#publish(image, delta);
    const { snapshots } = this.#options;
    if (snapshots !== undefined && this.#bytesSinceSnapshot >= snapshots.everyBytes)
      snapshots.store(this.snapshot());
  }

  onSnapshot(snapshot: MetadataSnapshot): void {
    const image = this.#haltOnError("loading a metadata snapshot", () => decodeImage(snapshot.bytes));
    this.#bytesSinceSnapshot = 0;
    this.#publish(image, deltaBetween(this.#image, image));
  }

  onLeading(): void {
    this.#options.halt("this node became leader of the metadata log, but it is not a controller");
  }

  onNotLeading(): void {}

  #publish(image: MetadataImage, delta: MetadataDelta): void {
    this.#image = image;
    for (const subscriber of [...this.#subscribers]) subscriber(image, delta);
  }

  #haltOnError<T>(action: string, run: () => T): T {
    try {
      return run();
    } catch (error) {
      const text = `${action} failed, so this process stops: ${String(error)}`;
      this.#options.log.error({ error: String(error) }, text);
      return this.#options.halt(text);
    }
  }
}
