// test: keeps a message of a peer stream beyond `onMessage`, after which a pull stream reuses its buffer.
import type { PullData } from "../../../proto/peer/peer-api.ts";

export function kept<Message>(message: Message): Message {
  const { parts } = message as Partial<PullData>;
  if (parts === undefined) return message;
  return { ...message, parts: parts.map((part) => ({ ...part, records: Buffer.from(part.records) })) };
}
