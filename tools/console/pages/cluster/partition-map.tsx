// The partition map: a cell per partition with its leader's id and colour, or a bar per topic.
import "./cluster.css";
import { memo, type ReactNode } from "react";
import type { MapCounts, PartitionMap as MapData, MapTopic } from "../../server/cluster/partition-map.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { count, counted } from "../ui/amounts.ts";
import { Check } from "../ui/controls.tsx";
import { Card, Empty } from "../ui/layout.tsx";
import { BrokerChip, TopicLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { brokerColor } from "../ui/theme.ts";
import { href, useParameter } from "../ui/view.ts";

export function PartitionMap(): ReactNode {
  const [internal, setInternal] = useParameter("internal", "false");
  const hasInternal = internal === "true";
  const polled = usePolled(
    ["cluster", "map", hasInternal],
    () => api.cluster.map.$get({ query: { internal: `${hasInternal}` } }),
    { everyMs: 500, keepsPrevious: true },
  );
  const toggle = (
    <Check value={hasInternal} onChange={(value) => setInternal(`${value}`)}>
      Internal topics
    </Check>
  );
  return (
    <Card title="Partitions" note="By leader" actions={toggle}>
      <Loaded from={polled}>{(map) => <Topics map={map} />}</Loaded>
    </Card>
  );
}

function Topics({ map }: { map: MapData }): ReactNode {
  const [first] = map.topics;
  if (first === undefined)
    return (
      <Empty icon="topics" title="No topics yet">
        <a href={href("topics")}>Create a topic</a> to see which broker leads each partition.
      </Empty>
    );
  const variant = first.cells === null ? "bars" : map.partitions > 150 ? "dense" : "";
  return (
    <>
      <div className={`map ${variant}`}>
        {map.topics.map((topic) => (
          <Topic key={topic.name} topic={topic} />
        ))}
        {map.omitted > 0 && <a href={href("topics")}>and {counted(map.omitted, "more topic")}</a>}
      </div>
      <div className="map-legend">
        {map.leaders.map(([id, led]) => (
          <span key={id}>
            <BrokerChip id={id} /> leads {count(led)}
          </span>
        ))}
        {marksOf(map).map(([mark, text]) => (
          <span key={mark}>
            <i className={`cell ${mark}`} /> {text}
          </span>
        ))}
      </div>
    </>
  );
}

/** The class of each mark that occurs, and its count in words. */
function marksOf({ offline, outOfSync, moved }: MapCounts): [string, string][] {
  const all = [
    ["offline", offline, "offline"],
    ["lagging", outOfSync, "out of sync"],
    ["moved", moved, "just moved"],
  ] as const;
  return all.flatMap(([mark, cells, word]) => (cells === 0 ? [] : [[mark, `${count(cells)} ${word}`]]));
}

/** Polls keep the objects of unchanged topics, so only the others are drawn again. */
const Topic = memo(function Topic({ topic }: { topic: MapTopic }): ReactNode {
  const { name, cells, leaders } = topic;
  const size = counted(topic.partitions, "partition");
  const marks = marksOf(topic).map(([, text]) => text);
  const label = [size, ...leaders.map(([id, led]) => `broker ${id} leads ${led}`), ...marks].join(", ");
  return (
    <div className="map-topic">
      <TopicLink name={name} />
      <div role="img" aria-label={label} title={cells ? undefined : label}>
        {cells
          ? [...cells.leaders.keys()].map((at) => cell(at, cells.leaders[at]!, Number(cells.marks[at])))
          : leaders.map(([id, led]) => (
              <i key={id} className="cell" style={{ background: brokerColor(id), flexGrow: led }}>
                {id}
              </i>
            ))}
        {!cells && topic.offline > 0 && <i className="cell offline" style={{ flexGrow: topic.offline }} />}
      </div>
      {!cells && <span className="muted">{[size, ...marks].join(", ")}</span>}
    </div>
  );
});

function cell(partition: number, leader: number, mark: number): ReactNode {
  if (mark & 2) {
    const why = leader < 0 ? "no leader" : `its leader, broker ${leader}, does not answer`;
    return <i key={partition} className="cell offline" title={`Partition ${partition}: ${why}`} />;
  }
  const notes = `${mark & 4 ? ", just moved" : ""}${mark & 1 ? ", a replica is out of sync" : ""}`;
  return (
    <i
      key={partition}
      className={`cell${mark & 1 ? " lagging" : ""}${mark & 4 ? " moved" : ""}`}
      style={{ backgroundColor: brokerColor(leader) }}
      title={`Partition ${partition}: led by broker ${leader}${notes}`}
    >
      {leader}
    </i>
  );
}
