// Kills, pauses, resumes and starts a broker of a dev cluster. Elsewhere it shows nothing.
import type { ReactNode } from "react";
import { type ChaosAction, chaosCommand } from "../../commands/cluster.ts";
import { api, json } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { ActionButton } from "../ui/action.tsx";
import { navigate } from "../ui/view.ts";

const buttons = {
  kill: { label: "Kill", icon: "power", done: "was killed" },
  pause: { label: "Pause", icon: "pause", done: "is paused" },
  resume: { label: "Resume", icon: "play", done: "continues" },
  start: { label: "Start", icon: "play", done: "is starting" },
} as const;

/** `isForRecovery` offers only Start or Resume, and names the broker. */
export function BrokerButtons({ id, isForRecovery }: { id: number; isForRecovery?: boolean }): ReactNode {
  const { processes } = api.failover;
  const isEnabled = useSession().isDev;
  const list = usePolled(["processes"], () => processes.list.$get(), { everyMs: 1_000, isEnabled });
  const broker = list.data?.find((one) => one.id === id);
  if (broker === undefined) return null;
  const button = (action: ChaosAction): ReactNode => (
    <ActionButton
      isSmall
      icon={buttons[action].icon}
      aria-label={`${buttons[action].label} broker ${id}`}
      command={chaosCommand(action, id)}
      run={async () => {
        const { hash } = location;
        const { atMs } = await json(processes.change.$post({ json: { id, action } }));
        // Someone who has moved on in the meantime is not pulled back.
        if (action === "kill" && location.hash === hash) navigate("failover", { killed: id, at: atMs });
        return `Broker ${id} ${buttons[action].done}.`;
      }}
    >
      {buttons[action].label}
      {isForRecovery && ` broker ${id}`}
    </ActionButton>
  );
  if (isForRecovery) return broker.isRunning ? broker.isPaused && button("resume") : button("start");
  // Each button keeps its place when its action changes, and so the keyboard's focus.
  return (
    <span className="actions broker-buttons">
      {broker.isRunning && button(broker.isPaused ? "resume" : "pause")}
      {button(broker.isRunning ? "kill" : "start")}
    </span>
  );
}
