// Mirrors: the overview's card, and the notice on a read-only topic's page.
import type { ReactNode } from "react";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { count, counted, duration } from "../ui/amounts.ts";
import { Card, Figure, Figures, Notice } from "../ui/layout.tsx";
import { Text } from "../ui/text.tsx";

const ago = (ms: number): string => `${duration(Math.max(1, Math.round(ms / 1_000)) * 1_000)} ago`;

const restoreText = (effect: string, reportedAgoMs: number): string =>
  `${effect} until it is done. Its last report was ${ago(reportedAgoMs)}. ` +
  "If the restore command has stopped, run it again.";

export function MirrorCards(): ReactNode {
  const { data: reading, isError } = usePolled(["mirrors"], () => api.cluster.mirrors.$get());
  if (isError || !reading?.data.sources.length) return null;
  const { data, ageMs } = reading;
  return (
    <>
      {data.sources
        .filter(({ isRestore }) => isRestore)
        .map(({ clusterId, topics, reportedAgoMs }) => (
          <Notice
            key={clusterId}
            tone="warning"
            title="Unfinished restore."
            text={restoreText(`${counted(topics, "topic")} cannot be written to`, reportedAgoMs + ageMs)}
          />
        ))}
      {data.sources
        .filter(({ isRestore }) => !isRestore)
        .map(({ clusterId, topics, failing, lag, caughtUpAgoMs, reportedAgoMs }) => (
          <Card key={clusterId} title="Mirror" note={<Text>{`of cluster ${clusterId}`}</Text>}>
            <Figures>
              <Figure label="Mirrored topics">{count(topics)}</Figure>
              <Figure label="Failing" tone={failing > 0 ? "bad" : undefined}>
                {count(failing)}
              </Figure>
              <Figure label="Reported lag">{count(lag)}</Figure>
              <Figure label="Caught up">
                {caughtUpAgoMs === null ? "Not yet" : ago(caughtUpAgoMs + ageMs)}
              </Figure>
              <Figure label="Last report">{ago(reportedAgoMs + ageMs)}</Figure>
            </Figures>
          </Card>
        ))}
      {data.notes.map((text) => (
        <Notice key={text} tone="info" title="Mirror note:" text={text} />
      ))}
    </>
  );
}

export function MirrorNotice({ name }: { name: string }): ReactNode {
  const { data, isError } = usePolled(["mirror", name], () => api.cluster.mirror.$get({ query: { name } }));
  if (isError || !data?.mirror) return null;
  const { clusterId, isRestore, progress, trouble } = data.mirror;
  if (isRestore)
    return (
      <Notice
        tone="warning"
        title="Unfinished restore."
        text={restoreText("This topic is read-only", progress?.reportedAgoMs ?? 0)}
      />
    );
  if (progress === null)
    return <Notice tone="info" title="Read-only." text={`This topic has moved to cluster ${clusterId}.`} />;
  const { lag, caughtUpAgoMs, reportedAgoMs } = progress;
  const text =
    `It is copied from cluster ${clusterId}. ` +
    `Its lag was ${lag === null ? "unknown" : counted(lag, "record")} ` +
    `at the last report, ${ago(reportedAgoMs)}. ` +
    (caughtUpAgoMs === null ? "It has not caught up yet." : `It last caught up ${ago(caughtUpAgoMs)}.`);
  return (
    <>
      <Notice tone="info" title="Read-only mirror." text={text} />
      {trouble !== null && <Notice tone="bad" title="Mirror problem:" text={trouble} />}
    </>
  );
}
