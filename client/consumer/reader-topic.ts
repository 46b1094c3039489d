// core: which topic a reader's offsets belong to. A topic that is deleted and recreated keeps its name but
// gets a new id, and the application may still hold offsets of the old one.
import { areDifferentTopics } from "../cluster/metadata-cache.ts";

/** How far a topic was read. */
export interface TopicEnd {
  readonly topicId: string;
  readonly position: number;
}

export class ReaderTopic {
  #id: string | null;
  /** The furthest position in this topic. */
  #furthest = -1;
  /** The last topic that was replaced, with the furthest position in any replaced topic. */
  #replaced: TopicEnd | null;
  /** The position applies to whichever topic has the name at the next fetch. */
  #isOpen = false;
  /** The application has had neither a record of the new topic nor an error about the old one. */
  #isChangeUnseen: boolean;

  constructor(id: string | null, replaced: TopicEnd | null) {
    this.#id = id;
    this.#replaced = replaced;
    this.#isChangeUnseen = replaced !== null;
  }

  /** Null if unknown. */
  get id(): string | null {
    return this.#id;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  get hasChanged(): boolean {
    return this.#replaced !== null;
  }

  /** How far this topic was read, if the reader is at `position`. */
  endAt(position: number): TopicEnd | null {
    return this.#id === null ? null : { topicId: this.#id, position: Math.max(position, this.#furthest) };
  }

  reach(position: number): void {
    this.#furthest = Math.max(this.#furthest, position);
  }

  recordsReturned(): void {
    this.#isChangeUnseen = false;
  }

  /** Whether the position applies to the topic with this id. If so, call `enter`. */
  accepts(id: string | null): boolean {
    return this.#isOpen || !areDifferentTopics(this.#id, id);
  }

  /** Makes the reader accept the topic that it finds at the next fetch. */
  open(): void {
    this.#isOpen = true;
    this.#isChangeUnseen = false;
  }

  /** From now on, the offsets belong to this topic. Returns true if it replaces another one. */
  enter(id: string | null): boolean {
    const isOther = areDifferentTopics(this.#id, id);
    if (isOther) {
      const position = Math.max(this.#furthest, this.#replaced?.position ?? -1);
      this.#replaced = { topicId: this.#id!, position };
      this.#furthest = -1;
      this.#isChangeUnseen = !this.#isOpen;
    }
    this.#id = id ?? this.#id;
    this.#isOpen = false;
    return isOther;
  }

  /**
   * The id of the topic that an offset belongs to. An offset of a replaced topic is detectable until the new
   * topic has been read that far.
   */
  idAt(offset: number, position: number): string | null {
    const replaced = this.#replaced;
    const reached = Math.max(position, this.#furthest);
    const isOld = replaced !== null && offset > reached && offset <= replaced.position;
    return isOld ? replaced.topicId : this.#id;
  }

  /** Whether an application that seeks to this offset can only mean the topic that was replaced. */
  isStale(offset: number, position: number): boolean {
    return this.#isChangeUnseen && this.idAt(offset, position) !== this.#id;
  }
}
