// adapter: the Topic page.
import type { ReactNode } from "react";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { RecordsTab } from "../records/records-tab.tsx";
import { Page, Tabs } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { useParameter } from "../ui/view.ts";

export function TopicPage(): ReactNode {
  const [name] = useParameter("name");
  const topic = usePolled(["topic", name], () => api.topics.one.$get({ query: { name } }));
  return (
    <Page title={name} parent={{ page: "topics", title: "Topics" }}>
      <Tabs tabs={{ records: "Records" }} keep={{ name }} />
      <Loaded from={topic}>{({ partitions }) => <RecordsTab topic={name} partitions={partitions} />}</Loaded>
    </Page>
  );
}
