// adapter: links from a topic's page to the subjects that are named after the topic.
import "./schemas.css";
import type { ReactNode } from "react";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { Icon } from "../ui/icon.tsx";
import { Text, visible } from "../ui/text.tsx";
import { href } from "../ui/view.ts";

const shownMax = 3;

export function TopicSubjects({ topic }: { topic: string }): ReactNode {
  const call = () => api.schemas["of-topic"].$get({ query: { name: topic } });
  const subjects = usePolled(["subjects of", topic], call, { everyMs: 10_000 }).data?.data ?? [];
  const link = (to: string, label: string, title?: string): ReactNode => (
    <a key={to} className="subject-link" href={to} title={title}>
      <Icon name="schemas" />
      <Text>{label}</Text>
    </a>
  );
  if (subjects.length > shownMax)
    return link(href("schemas", { filter: `${topic}-` }), `${subjects.length} schemas`);
  return subjects.map((name) =>
    link(href("subject", { name }), `${name.slice(topic.length + 1)} schema`, visible(name)),
  );
}
