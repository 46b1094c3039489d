// shell: the quotas that a broker enforces, assembled from its settings and the cluster's metadata. Each
// broker counts for itself. Mutations are counted by the controller (cluster/controller/mutation-quotas.ts).
import type { Env } from "../../../base/ports/env.ts";
import { Sweeper } from "../../../base/sweeper.ts";
import type { BrokerQuotas } from "../../../proto/broker-api.ts";
import { findQuota, type Quotas } from "../../../proto/security/quota-accounts.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { ClientQuotas } from "./client-quotas.ts";
import { ConnectionRates } from "./connection-rates.ts";
import { type QuotaDelay, ThrottledClients } from "./throttled-clients.ts";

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
  const delayed = new ThrottledClients();
  metrics.observed(
    "ottla_quota_delay_seconds",
    "The latest delay of each client that a quota has delayed within a minute",
    ["principal", "client_id", "quota"],
    () => delayed.observe(clock.monotonicMs()),
  );
  const onThrottle = (delay: QuotaDelay): void => {
    throttled.add(1, { quota: delay.quota });
    delayed.note(delay, clock.monotonicMs());
    sweeper.schedule();
  };
  const clients = new ClientQuotas({
    windows,
    quotas,
    nowMs: () => clock.monotonicMs(),
    onThrottle,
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
  const sweep = (): number => clients.sweep() + connections.sweep() + delayed.sweep(clock.monotonicMs());
  const sweeper = new Sweeper(clock, keptMs, sweep);
  return {
    meter: (connection, principal, clientId) => {
      const meter = clients.meter(connection, principal, clientId);
      if (meter !== null) sweeper.schedule();
      return meter;
    },
    delayedByController: (principal, givenId, delayMs) => {
      const quota = "controller_mutation_rate";
      const clientId = findQuota(quotas(), quota, { principal, clientId: givenId })?.clientId ?? "";
      onThrottle({ quota, principal, clientId, delayMs });
    },
    admit: (listenerName, host) => {
      if (quotas().size > 0) sweeper.schedule();
      return connections.admit(listenerName, host);
    },
  };
}
