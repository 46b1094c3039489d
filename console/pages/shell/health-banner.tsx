// adapter: one line above a page while brokers or the controller are missing.
import type { ReactNode } from "react";
import { useHealth } from "../api/health.ts";
import { BrokerButtons } from "../failover/broker-buttons.tsx";
import { Notice } from "../ui/layout.tsx";

export function HealthBanner(): ReactNode {
  const health = useHealth();
  if (!health?.banner) return null;
  const buttons = health.lostIds.map((id) => <BrokerButtons key={id} id={id} isForRecovery />);
  return (
    <div className="health-banner">
      <Notice tone={health.isStalled ? "bad" : "warning"} title={health.banner.title} actions={buttons}>
        {health.banner.text}
      </Notice>
    </div>
  );
}
