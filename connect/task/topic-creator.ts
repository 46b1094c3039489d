// shell: creates the topics that a task writes to, when it first does.
import type { AdminClient } from "../../client/admin/admin.ts";
import { hasBrokerCode } from "../../client/errors.ts";
import type { TopicCreation } from "../config/framework-settings.ts";

export class TopicCreator {
  readonly #admin: AdminClient;
  readonly #creationOf: (topic: string) => TopicCreation;
  readonly #onTopic: (topic: string) => void;
  /** True: it is there. */
  readonly #topics = new Map<string, true | Promise<void>>();

  constructor(
    admin: AdminClient,
    creationOf: (topic: string) => TopicCreation,
    onTopic: (topic: string) => void,
  ) {
    this.#admin = admin;
    this.#creationOf = creationOf;
    this.#onTopic = onTopic;
  }

  /** Null: the topic is there. */
  ready(topic: string): Promise<void> | null {
    const known = this.#topics.get(topic);
    if (known === true) return null;
    if (known !== undefined) return known;
    const creating = this.#create(topic).then(
      () => {
        this.#topics.set(topic, true);
        this.#onTopic(topic);
      },
      (error: unknown) => {
        this.#topics.delete(topic);
        throw error;
      },
    );
    this.#topics.set(topic, creating);
    return creating;
  }

  async #create(topic: string): Promise<void> {
    const known = await this.#admin.listTopics({ internal: true });
    if (known.some(({ name }) => name === topic)) return;
    const { partitions, replicas, configs } = this.#creationOf(topic);
    try {
      await this.#admin.createTopics([{ name: topic, partitions, replicationFactor: replicas, configs }]);
    } catch (error) {
      // Another task was faster.
      if (!hasBrokerCode(error, "TOPIC_ALREADY_EXISTS")) throw error;
    }
    await this.#admin.waitForTopic(topic);
  }
}
