// Shortens the client's messages, which list every attempt, to what a page needs to say.

const refused = /connect to (\S+): connect ECONNREFUSED [^\s;]+/g;
const allRefused = new RegExp(`Metadata: no broker responded: (${refused.source}(; )?)+$`);

export function plainMessage(message: string): string {
  // Whether a change may have been made must not get lost.
  if (allRefused.test(message) && !/\bmay\b/.test(message)) return "No broker accepts connections.";
  return message.replace(refused, "$1 refuses connections");
}

/** Why a partition cannot be read. */
export function offlineReason(message: string): string {
  if (/NOT_LEADER_OR_FOLLOWER|LEADER_NOT_AVAILABLE/.test(message))
    return "No broker can confirm that it is the leader.";
  if (message.includes("REPLICA_NOT_AVAILABLE"))
    return "The leader cannot read it now. For a tiered topic, the remote store is slow or failing.";
  return message.includes("ECONNREFUSED") ? "The leader is down." : message;
}
