// Tests the examples in the test driver, and one of them on an embedded cluster. Run it with `node --test`.
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { StreamsDriver } from "ottla/streams";
import { Cluster } from "ottla/testing";
import { accessLog, alerts, app as alertsApp } from "./alerts.ts";
import { airports, delays, app as delaysApp, flights } from "./flight-delays.ts";
import { positions, app as positionsApp, squares, vehicles } from "./positions.ts";
import { revenue, sales, app as salesApp } from "./sales.ts";
import { counts, lines, words, app as wordsApp } from "./word-count.ts";

const minute = 60_000;
const brief = (records) => records.map(({ key, value }) => [key, value]);

test("word count", () => {
  const driver = new StreamsDriver(wordsApp);
  driver.pipe(lines, { key: null, value: "To be, or not to be" });
  assert.deepEqual(Object.fromEntries(brief(driver.read(counts))), { to: 2, be: 2, or: 1, not: 1 });
  assert.equal(driver.get(words, "be"), 2);
});

test("word count on a cluster: the running program can be queried", async () => {
  const cluster = await Cluster.start({ brokers: 1 });
  const stateFolder = await mkdtemp(join(tmpdir(), "word-count-"));
  try {
    await cluster.createTopic(lines, { partitions: 3 });
    await cluster.createTopic(counts, { partitions: 3 });
    await using running = await wordsApp.start({ bootstrap: cluster.bootstrap, stateFolder });
    const producer = cluster.producer();
    for (const value of ["to be", "or not", "to be"]) await producer.send({ topic: lines, value });
    const endMs = Date.now() + 20_000;
    while ((await running.find(words, "be")) !== 2) {
      assert.ok(Date.now() < endMs, "not within 20 s");
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  } finally {
    await cluster.stop();
    await rm(stateFolder, { recursive: true });
  }
});

test("sales: one result for each window, with sales that came late", () => {
  const driver = new StreamsDriver(salesApp, { closeIdleAfterMs: 2 * minute });
  const sell = (key, cents, at) => driver.pipe(sales, { key, value: { cents, at } });
  sell("bakery", 320, 0);
  sell("bakery", 180, 4 * minute);
  sell("kiosk", 90, 5 * minute + 30_000);
  sell("bakery", 500, 4 * minute + 59_999);
  assert.deepEqual(driver.read(revenue), []);
  sell("kiosk", 100, 6 * minute);
  assert.deepEqual(brief(driver.read(revenue)), [
    [
      { key: "bakery", start: 0, end: 5 * minute },
      { sales: 3, cents: 1_000 },
    ],
  ]);
  sell("bakery", 1, 0);
  assert.deepEqual(
    driver.dropped().map(({ reason, count }) => [reason, count]),
    [["late", 1]],
  );
  // The last window closes even though there are no more sales.
  driver.advance(8 * minute);
  assert.deepEqual(brief(driver.read(revenue)), [
    [
      { key: "kiosk", start: 5 * minute, end: 10 * minute },
      { sales: 2, cents: 190 },
    ],
  ]);
});

test("flight delays: by airport and hour, with the city", () => {
  const driver = new StreamsDriver(delaysApp);
  driver.pipe(airports, { key: "DTW", value: { city: "Detroit", state: "MI" } });
  for (const value of [
    "2001-01-01 00:47,66,1750,DTW,LAS",
    "2001-01-01 00:59,4,1750,DTW,LAS",
    "2001-01-01 01:10,95,2399,HNL,SFO",
  ])
    driver.pipe(flights, { key: null, value });
  const start = Date.UTC(2001, 0, 1);
  const hour = 60 * minute;
  assert.deepEqual(brief(driver.read(delays)).slice(1), [
    [
      { key: "DTW", start, end: start + hour },
      { city: "Detroit", flights: 2, minutes: 70 },
    ],
    [
      { key: "HNL", start: start + hour, end: start + 2 * hour },
      { city: "HNL", flights: 1, minutes: 95 },
    ],
  ]);
});

test("alerts: one for each path and minute", () => {
  const driver = new StreamsDriver(alertsApp);
  const request = (path, status, timestamp) =>
    driver.pipe(accessLog, {
      key: null,
      value: `10.0.0.7 - - [30/Nov/2026:10:03:12 +0000] "GET ${path} HTTP/1.1" ${status} 120`,
      timestamp,
    });
  for (let at = 0; at < 8; at++) request("/pay?id=1", 500, at);
  for (let at = 0; at < 8; at++) request("/", 200, at);
  for (let at = 0; at < 4; at++) request("/cart", 503, at);
  driver.pipe(accessLog, { key: null, value: "what is this?", timestamp: 9 });
  assert.deepEqual(brief(driver.read(alerts)), [["/pay", { failures: 5, fromMs: 0 }]]);
});

test("positions: a vehicle is in one square", () => {
  const driver = new StreamsDriver(positionsApp);
  const move = (key, value) => driver.pipe(positions, { key, value });
  move("tram 7", { lat: 48.201, lon: 16.371 });
  move("bus 13", { lat: 48.205, lon: 16.379 });
  move("tram 7", { lat: 48.211, lon: 16.371 });
  assert.deepEqual(driver.get(vehicles, "tram 7"), { lat: 48.211, lon: 16.371 });
  move("bus 13", null);
  const last = new Map(brief(driver.read(squares)));
  assert.deepEqual(
    [...last],
    [
      ["4820,1637", 0],
      ["4821,1637", 1],
    ],
  );
});
