// adapter: a group's type, as a link if it belongs to Streams or Connect.
import type { ReactNode } from "react";
import type { GroupListing } from "../../server/topics/client-types.ts";
import { useSession } from "../api/session.ts";
import { href } from "../ui/view.ts";

type KindProps = Pick<GroupListing, "groupId" | "type" | "protocolType"> & { readonly isStreams: boolean };

export function Kind({ groupId, type, protocolType, isStreams }: KindProps): ReactNode {
  // Sink connectors are recognizable only by the default name of their group.
  const isSink = useSession().connect !== null && groupId.startsWith("connect-");
  if (isStreams) return <a href={href("application", { name: groupId })}>Streams</a>;
  if (protocolType === "connect" || isSink) return <a href={href("connect")}>Connect</a>;
  return type[0]!.toUpperCase() + type.slice(1);
}
