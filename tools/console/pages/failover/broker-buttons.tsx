// Kills, pauses, resumes, slows down and starts a broker of a dev cluster. Elsewhere it shows nothing.
import type { ReactNode } from "react";
import { type ChaosAction, chaosCommand } from "../../commands/cluster.ts";
import type { DevBroker } from "../../server/options.ts";
import { api, json } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { ActionButton } from "../ui/action.tsx";
import { Badge } from "../ui/layout.tsx";
import { navigate } from "../ui/view.ts";

const buttons = {
  kill: { label: "Kill", icon: "power", done: "was killed" },
  pause: { label: "Pause", icon: "pause", done: "is paused" },
  resume: { label: "Resume", icon: "play", done: "continues" },
  start: { label: "Start", icon: "play", done: "is starting" },
  slow: { label: "Slow CPU", icon: undefined, done: "runs only 5% of the time" },
  "slow-disk": { label: "Slow disk", icon: undefined, done: "has a slow disk" },
  "restore-speed": { label: "Restore speed", icon: undefined, done: "runs at full speed" },
} as const;

const { processes } = api.failover;

function useProcess(id: number): DevBroker | undefined {
  const isEnabled = useSession().isDev;
  const list = usePolled(["processes"], () => processes.list.$get(), { everyMs: 1_000, isEnabled });
  return list.data?.find((one) => one.id === id);
}

function chaosButton(action: ChaosAction, id: number, isNamed = false): ReactNode {
  const { label, icon, done } = buttons[action];
  return (
    <ActionButton
      isSmall
      icon={icon}
      aria-label={`${label}${label.includes(" ") ? " of" : ""} broker ${id}`}
      command={chaosCommand(action, id)}
      run={async () => {
        const { hash } = location;
        const { atMs } = await json(processes.change.$post({ json: { id, action } }));
        // Someone who has moved on in the meantime is not pulled back.
        if (action === "kill" && location.hash === hash) navigate("failover", { killed: id, at: atMs });
        return `Broker ${id} ${done}.`;
      }}
    >
      {label}
      {isNamed && ` broker ${id}`}
    </ActionButton>
  );
}

/** `isForRecovery` offers only Start or Resume, and names the broker. */
export function BrokerButtons({ id, isForRecovery }: { id: number; isForRecovery?: boolean }): ReactNode {
  const broker = useProcess(id);
  if (broker === undefined) return null;
  const button = (action: ChaosAction): ReactNode => chaosButton(action, id, isForRecovery);
  if (isForRecovery) return broker.isRunning ? broker.isPaused && button("resume") : button("start");
  // Each button keeps its place when its action changes, and so the keyboard's focus.
  return (
    <span className="actions broker-buttons">
      {broker.isRunning && button(broker.isPaused ? "resume" : "pause")}
      {button(broker.isRunning ? "kill" : "start")}
    </span>
  );
}

/** A row that shows how the broker is slowed down, with the buttons that change that. */
export function SpeedButtons({ id }: { id: number }): ReactNode {
  const broker = useProcess(id);
  if (!broker?.isRunning) return null;
  const { isSlow = false, syncDelayMs = 0 } = broker.slowness ?? {};
  return (
    <div className="row">
      {!broker.slowness && <span className="muted">Full speed</span>}
      {isSlow && <Badge tone="warning">Runs 5% of the time</Badge>}
      {syncDelayMs > 0 && <Badge tone="warning">Syncs +{syncDelayMs} ms</Badge>}
      <span className="actions broker-buttons">
        {!broker.slowness && chaosButton("slow", id)}
        {chaosButton(broker.slowness ? "restore-speed" : "slow-disk", id)}
      </span>
    </div>
  );
}
