// Links to the things that several pages mention.
import type { ReactNode } from "react";
import { Text, visible } from "./text.tsx";
import { brokerColor } from "./theme.ts";
import { href } from "./view.ts";

export function NamedLink({ page, name, tab }: { page: string; name: string; tab?: string }): ReactNode {
  return (
    <a href={href(page, { name, tab })} title={visible(name)}>
      {name === "" ? <i>(empty name)</i> : <Text>{name}</Text>}
    </a>
  );
}

export const TopicLink = ({ name }: { name: string }): ReactNode => <NamedLink page="topic" name={name} />;
export const GroupLink = ({ name }: { name: string }): ReactNode => <NamedLink page="group" name={name} />;

/** A broker's id on its colour. `isOut` crosses it out, for a replica that is out of sync or offline. */
export function BrokerChip({ id, isOut = false }: { id: number; isOut?: boolean }): ReactNode {
  return (
    <span
      className={isOut ? "chip out" : "chip"}
      style={isOut ? undefined : { background: brokerColor(id) }}
      title={`Broker ${id}${isOut ? ", out of sync" : ""}`}
    >
      {id}
      {isOut && <span className="unseen"> (out of sync)</span>}
    </span>
  );
}
