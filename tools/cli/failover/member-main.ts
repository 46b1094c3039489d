// The process that `ottla failover --kill consumer` kills. It reports each record to its parent.
import { connectionOf } from "../options/connection.ts";
import { consumeNumbers, groupMember, type MemberOrder } from "./group-member.ts";

const leaveMs = 5_000;

process.once("message", async ({ flags, topic }: MemberOrder) => {
  if (!process.connected) return;
  const consumer = groupMember(connectionOf(flags), topic);
  process.once("disconnect", () => {
    setTimeout(() => process.exit(), leaveMs);
    void consumer.close().finally(() => process.exit());
  });
  // A record may be committed only once its report has left this process.
  await consumeNumbers(consumer, topic, (number) => new Promise((sent) => process.send!(number, sent))).catch(
    (error: unknown) => {
      if (process.connected) throw error;
    },
  );
});
