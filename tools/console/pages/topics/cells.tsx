// How the pages show a topic's health, and the owner of an internal topic.
import type { ReactNode } from "react";
import type { TierTotals } from "../../server/topics/client-types.ts";
import type { TopicOwner } from "../../server/topics/owner-evidence.ts";
import type { TopicRow } from "../../server/topics/topic-state.ts";
import { bytes, count, duration } from "../ui/amounts.ts";
import { Badge, Notice } from "../ui/layout.tsx";
import { NamedLink } from "../ui/links.tsx";
import { href } from "../ui/view.ts";

export function Owner({ owner: { kind, name } }: { owner: TopicOwner }): ReactNode {
  if (kind === "streams") return <NamedLink page="application" name={name!} />;
  return kind === "connect" ? (
    <a href={href("connect")}>Connect</a>
  ) : (
    <a href={href("schemas")}>Schema registry</a>
  );
}

const losses = {
  registry: [
    "the schema registry",
    "Without it, records that were written with these schemas cannot be decoded.",
  ],
  connect: ["Connect", "Without it, workers can fail, lose their connectors or read their sources again."],
  streams: ["the Streams application", "To clear an application, use ottla streams reset instead."],
} as const;

export function OwnerWarning({ owner: { kind, name, holds } }: { owner: TopicOwner }): ReactNode {
  const [who, loss] = losses[kind];
  return (
    <Notice
      tone="warning"
      title={`This topic holds the ${holds} of ${who}${name === null ? "" : ` ${name}`}.`}
    >
      {loss}
    </Notice>
  );
}

export function uploadLag(totals: TierTotals | null | undefined): string {
  if (!totals) return "–";
  const { uploadLagBytes, uploadLagMs } = totals;
  return uploadLagBytes === 0 ? "None" : `${bytes(uploadLagBytes)}, ${duration(uploadLagMs)}`;
}

/** Whether a topic's partitions have their leaders and replicas. */
export function Health({ topic: { offline, underReplicated } }: { topic: TopicRow }): ReactNode {
  if (offline > 0) return <Badge tone="bad">{count(offline)} offline</Badge>;
  if (underReplicated > 0) return <Badge tone="warning">{count(underReplicated)} out of sync</Badge>;
  return <Badge tone="good">Healthy</Badge>;
}
