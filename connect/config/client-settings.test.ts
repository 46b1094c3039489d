// test: client settings that were written for Kafka Connect's defaults.
import { expect, it } from "vitest";
import { readClientSettings } from "./client-settings.ts";

it("a long heartbeat interval gets Kafka's session timeout", () => {
  const { clients, problems } = readClientSettings({ "consumer.heartbeat.interval.ms": "15000" }, null);
  expect([...problems]).toEqual([]);
  expect(clients.consumer).toEqual({ heartbeatIntervalMs: 15_000, sessionTimeoutMs: 45_000 });
});

it("more than five requests in flight are limited, unless idempotence is set", () => {
  const key = "producer.override.max.in.flight.requests.per.connection";
  const read = (more = {}) => readClientSettings({}, { [key]: "10", ...more });
  expect([...read().problems]).toEqual([]);
  expect(read().clients.producer.maxInFlight).toBe(5);
  expect(read().warnings.get(key)).toContain("is limited to 5");
  expect(read({ "producer.override.enable.idempotence": "false" }).clients.producer.maxInFlight).toBe(10);
  expect(read({ "producer.override.enable.idempotence": "true" }).problems.size).toBe(1);
});
