// core: the commands that abort a transaction.
import type { OttlaCommand } from "./ottla-command.ts";

export function abortById(transactionalId: string): OttlaCommand {
  return { name: ["transactions", "abort"], operands: [transactionalId], flags: ["--execute"] };
}

export function abortHanging(at: { topic: string; partition: number; startOffset: number }): OttlaCommand {
  const place = ["--topic", `${at.topic}:${at.partition}`, "--start-offset", String(at.startOffset)];
  return { name: ["transactions", "abort"], flags: ["--hanging", ...place, "--execute"] };
}
