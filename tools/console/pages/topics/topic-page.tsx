// The Topic page.

import type { ReactNode } from "react";
import { api } from "../api/client.ts";
import { useHealth, usePolled } from "../api/polling.ts";
import { MirrorNotice } from "../cluster/mirrors.tsx";
import { TopicGroups } from "../groups/topic-groups.tsx";
import { RecordsTab } from "../records/records-tab.tsx";
import { TopicSubjects } from "../schemas/schema-text.tsx";
import { DialogButton } from "../ui/action.tsx";
import { bytes, count, rate } from "../ui/amounts.ts";
import { Badge, Figure, Figures, Page, Tabs, useTab } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { Text } from "../ui/text.tsx";
import { useParameter } from "../ui/view.ts";
import { Health, Owner, uploadLag } from "./cells.tsx";
import { Partitions } from "./partitions.tsx";
import { Settings } from "./settings.tsx";
import { DeleteTopic } from "./topic-dialogs.tsx";

const tabs = { records: "Records", partitions: "Partitions", groups: "Groups", settings: "Settings" };

export function TopicPage(): ReactNode {
  const [name] = useParameter("name");
  const tab = useTab(tabs);
  const polled = usePolled(["topic", name], () => api.topics.one.$get({ query: { name } }));
  const polledLogs = usePolled(["topic logs", name], () => api.topics.logs.$get({ query: { name } }));
  const current = polled.error === null ? polled.data?.data : undefined;
  const fresh =
    polledLogs.error === null && polledLogs.data?.problem === null ? polledLogs.data.data : undefined;
  const logs = fresh?.topicId === current?.topicId ? fresh : undefined;
  const remove = current && (!current.isInternal || current.owner !== null) && (
    <DialogButton icon="trash" dialog={<DeleteTopic topic={current} logs={logs} />}>
      Delete topic
    </DialogButton>
  );
  const isStalled = useHealth()?.isStalled;
  const status = current && (
    <>
      {polled.data?.problem === null && !isStalled && <Health topic={current} />}
      {current.isInternal && <Badge>Internal</Badge>}
      {logs?.tiering && <Badge>{logs.tiering.isReadOnly ? "Tiered, uploads off" : "Tiered"}</Badge>}
      <TopicSubjects topic={name} />
      {current.owner && (
        <span className="muted">
          Belongs to <Owner owner={current.owner} />
        </span>
      )}
    </>
  );
  return (
    <Page title={name} parent={{ page: "topics", title: "Topics" }} status={status} actions={remove}>
      <Loaded from={polled}>
        {(topic) => (
          <>
            <MirrorNotice name={name} />
            <Figures>
              <Figure label="Partitions">{count(topic.partitions)}</Figure>
              <Figure label="Replicas">{count(topic.replicas)}</Figure>
              <Figure label="Records, at most">{count(logs?.offsets)}</Figure>
              <Figure label="Size">{bytes(logs?.sizeBytes)}</Figure>
              {logs?.tiering && (
                <>
                  <Figure label="Local">{bytes(logs.tiering.totals?.localBytes)}</Figure>
                  <Figure label="Remote">{bytes(logs.tiering.totals?.remoteBytes)}</Figure>
                  <Figure label="Upload lag">{uploadLag(logs.tiering.totals)}</Figure>
                </>
              )}
              <Figure label="Records in">{rate(logs?.perSecond)}</Figure>
              {!logs?.tiering && (
                <Figure label="Cleanup">
                  <Text>{logs?.cleanup ?? "–"}</Text>
                </Figure>
              )}
            </Figures>
            <Tabs tabs={tabs} keep={{ name }} />
            {tab === "records" && (
              <RecordsTab key={topic.topicId} topic={name} partitions={topic.partitions} />
            )}
            {tab === "partitions" && (
              <Partitions topic={topic} layout={topic.layout} logs={logs?.partitions} />
            )}
            {tab === "groups" && <TopicGroups topic={name} />}
            {tab === "settings" && <Settings type="topic" name={name} topicId={topic.topicId} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
