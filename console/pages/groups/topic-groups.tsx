// adapter: the groups that read a topic.
import type { ReactNode } from "react";

export function TopicGroups(_props: { topic: string }): ReactNode {
  return null;
}
