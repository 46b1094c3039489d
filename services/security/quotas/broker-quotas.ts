// shell: the quotas that a broker enforces, assembled from its settings and the cluster's metadata. Each
// broker counts for itself. Mutations are counted by the controller (cluster/controller/mutation-quotas.ts).
import type { Env } from "../../../base/ports/env.ts";
import { Sweeper } from "../../../base/sweeper.ts";
import type { BrokerQuotas } from "../../../proto/broker-api.ts";
import type { Quotas } from "../../../proto/security/quota-accounts.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { ClientQuotas } from "./client-quotas.ts";
import { ConnectionRates } from "./connection-rates.ts";

const rateSetting = "max.connection.creation.rate";

export function brokerQuotas(
  { values, listeners }: Pick<NodeConfig, "values" | "listeners">,
  { clock, metrics }: Pick<Env, "clock" | "metrics">,
  quotas: () => Quotas,
): BrokerQuotas {
  const windows = {
    count: values.need("quota.window.num"),
    sizeMs: values.need("quota.window.size.seconds") * 1000,
  };
  const throttled = metrics.counter(
    "ottla_quota_throttled_total",
    "Requests and connections that a quota has delayed, by quota",
    ["quota"],
  );
  const clients = new ClientQuotas({
    windows,
    quotas,
    nowMs: () => clock.monotonicMs(),
    onThrottle: (quota) => throttled.add(1, { quota }),
  });
  const listenerRates = new Map<string, number>();
  for (const { name } of listeners) {
    const own = values.ofListener(name);
    if (own.nameOf(rateSetting) !== rateSetting) listenerRates.set(name, own.need(rateSetting));
  }
  const connections = new ConnectionRates({
    clock,
    windows,
    quotas,
    brokerRate: values.isSet(rateSetting) ? values.need(rateSetting) : null,
    listenerRates,
    onThrottle: () => throttled.add(1, { quota: "connection_creation_rate" }),
  });
  const keptMs = windows.count * windows.sizeMs;
  const sweeper = new Sweeper(clock, keptMs, () => clients.sweep() + connections.sweep());
  return {
    meter: (connection, principal, clientId) => {
      const meter = clients.meter(connection, principal, clientId);
      if (meter !== null) sweeper.schedule();
      return meter;
    },
    admit: (listenerName, host) => {
      if (quotas().size > 0) sweeper.schedule();
      return connections.admit(listenerName, host);
    },
  };
}
