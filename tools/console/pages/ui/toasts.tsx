// Reports the outcome of an action in a corner of the window, with its command.
import { type ReactNode, useSyncExternalStore } from "react";
import type { Problem } from "../../server/problem.ts";
import { Command, type Commands } from "./command.tsx";
import { RemoveButton } from "./controls.tsx";
import { Notice } from "./layout.tsx";
import { ProblemNotice } from "./loaded.tsx";

interface Toast {
  readonly outcome: string | Problem;
  readonly command: Commands | null;
}

const shownMs = 8_000;
let current: Toast | null = null;
let timer: ReturnType<typeof setTimeout> | undefined;
let onChange = (): void => {};

function show(next: Toast | null): void {
  clearTimeout(timer);
  current = next;
  // A failure stays until it is dismissed.
  if (typeof next?.outcome === "string") timer = setTimeout(() => show(null), shownMs);
  onChange();
}

export function toast(outcome: string | Problem, command: Commands | null = null): void {
  show({ outcome, command });
}

function subscribe(listener: () => void): () => void {
  onChange = listener;
  return () => {};
}

export function Toasts(): ReactNode {
  const shown = useSyncExternalStore(subscribe, () => current);
  const keep = (): void => clearTimeout(timer);
  const close = <RemoveButton isSmall label="Dismiss" onClick={() => show(null)} />;
  return (
    <aside className="toast" aria-label="Outcome" aria-live="polite" onPointerEnter={keep} onFocus={keep}>
      {typeof shown?.outcome === "string" && <Notice tone="good" actions={close} text={shown.outcome} />}
      {typeof shown?.outcome === "object" && <ProblemNotice problem={shown.outcome} actions={close} />}
      {shown?.command && <Command command={shown.command} />}
    </aside>
  );
}
