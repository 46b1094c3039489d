// Light or dark, and the colours that tell brokers and series apart.
import { useSyncExternalStore } from "react";
import { store, stored } from "../api/stored.ts";

const prefersDark = matchMedia("(prefers-color-scheme: dark)");
const listeners = new Set<() => void>();
prefersDark.addEventListener("change", () => applyTheme());

const isDark = (): boolean => document.documentElement.dataset.theme === "dark";

export function applyTheme(): void {
  // Read `matches` nowhere else: Chromium sends no event for a change that a script has already seen.
  document.documentElement.dataset.theme = stored("theme") ?? (prefersDark.matches ? "dark" : "light");
  for (const listener of listeners) listener();
}

export function toggleTheme(): void {
  store("theme", isDark() ? "light" : "dark");
  applyTheme();
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

export const useIsDark = (): boolean => useSyncExternalStore(subscribe, isDark);

const seriesColors = 8;

/** A CSS colour. Text on it has the colour `var(--on-series)`. */
export const seriesColor = (index: number): string => `var(--series-${index % seriesColors})`;

/** The same on every page. */
export const brokerColor = (id: number): string => seriesColor(id + seriesColors - 1);

/** For a canvas, which does not know CSS variables. */
export function resolvedColor(color: string): string {
  const probe = document.body.appendChild(document.createElement("span"));
  probe.style.color = color;
  const resolved = getComputedStyle(probe).color;
  probe.remove();
  return resolved;
}
