// adapter: settings.
import type { ReactNode } from "react";

export function Settings(_props: { type: "topic" | "broker"; name: string }): ReactNode {
  return null;
}
