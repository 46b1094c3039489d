// Offers sample traffic on an empty dev cluster, stops it, and removes what it has made.

import type { ReactNode } from "react";
import { removeTrafficCommand, trafficCommand } from "../../commands/cluster.ts";
import { api, asProblem } from "../api/client.ts";
import { refreshPage, useHealth, usePolled } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { ActionButton, ActionDialog, DialogButton } from "../ui/action.tsx";
import { Button } from "../ui/controls.tsx";
import { Facts, Notice } from "../ui/layout.tsx";
import { GroupLink, TopicLink } from "../ui/links.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { Text } from "../ui/text.tsx";
import { toast } from "../ui/toasts.tsx";

async function start(): Promise<string> {
  await api.samples.start.$post();
  return "Sample traffic is starting.";
}

function stop(): void {
  api.samples.stop.$post().then(refreshPage, (error) => toast(asProblem(error)));
}

export function SampleTraffic(): ReactNode {
  const { isDev, isReadOnly } = useSession();
  const isEnabled = isDev && !isReadOnly;
  const { data } = usePolled(["samples"], () => api.samples.status.$get(), { isEnabled });
  const isStalled = useHealth()?.isStalled;
  if (data === undefined) return null;
  const { isRunning, failure, topics } = data;
  if (data.isElsewhere) return <Notice tone="info" title="Sample traffic is running outside the console." />;
  if (isRunning) {
    const button = (
      <Button isSmall icon="pause" onClick={stop}>
        Stop
      </Button>
    );
    if (isStalled)
      return <Notice tone="info" title="Sample traffic is waiting for the cluster." actions={button} />;
    return (
      <Notice tone="info" title="Sample traffic is running." actions={button}>
        {topics?.hasSamples ? (
          <>
            It writes to <TopicLink name="sample-flights" />, and <GroupLink name="sample-billing" /> lags on
            purpose.
          </>
        ) : (
          "Creating its topics…"
        )}
      </Notice>
    );
  }
  const isOffer = failure === null && !topics?.hasSamples;
  if (isOffer && topics?.hasUserTopics !== false) return null;
  const actions = (
    <>
      <ActionButton
        isSmall={!isOffer}
        variant={isOffer ? "primary" : undefined}
        icon="play"
        command={trafficCommand}
        run={start}
      >
        {isOffer ? "Start sample traffic" : "Start again"}
      </ActionButton>
      {topics?.hasSamples && (
        <DialogButton isSmall icon="trash" dialog={<RemoveDialog />}>
          Remove sample data
        </DialogButton>
      )}
    </>
  );
  return isOffer ? (
    <Notice tone="info" title="Want something to look at?" actions={actions}>
      Sample traffic writes real US flights from 2001, and reads them with two consumer groups and a Streams
      application. You can remove it afterwards.
    </Notice>
  ) : (
    <Notice
      tone={failure === null ? "info" : "warning"}
      title="Sample traffic has stopped."
      actions={actions}
    >
      {failure !== null && <Text>{`Reason: ${failure}`}</Text>}
    </Notice>
  );
}

function RemoveDialog(): ReactNode {
  const { data, error } = usePolled(["samples", "data"], () => api.samples.data.$get());
  const remove = async (): Promise<string> => {
    await api.samples.remove.$post({ json: { topics: [...data!.topics], groups: [...data!.groups] } });
    return "Removed the sample data.";
  };
  return (
    <ActionDialog
      title="Remove sample data"
      verb="Remove"
      isDestructive
      isReady={data !== undefined}
      command={removeTrafficCommand}
      run={remove}
    >
      <p>These topics are deleted with all their records, and these groups with their offsets.</p>
      {data && (
        <Facts facts={{ Topics: data.topics.join(", ") || "–", Groups: data.groups.join(", ") || "–" }} />
      )}
      {!data && (error ? <ProblemNotice problem={asProblem(error)} /> : <Loading />)}
    </ActionDialog>
  );
}
