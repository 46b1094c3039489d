// Tracks the latest position of each vehicle, and the number of vehicles in each square of the map. When a
// vehicle moves to another square, it is subtracted from the old one.
import { int64, json, string, topic } from "ottla";
import { Streams } from "ottla/streams";

export interface Position {
  readonly lat: number;
  readonly lon: number;
}

/** The key is the vehicle. A tombstone removes it. */
export const positions = topic("vehicle-positions", { key: string(), value: json<Position>() });
/** The key is a square: its south-west corner in hundredths of a degree. */
export const squares = topic("vehicles-by-square", { key: string(), value: int64() });

export const app = new Streams("vehicle-map");

/** `running.get(vehicles, "tram 7")` returns the position of a vehicle. */
export const vehicles = app.table(positions, { name: "vehicles" });

const hundredth = (degrees: number): number => Math.floor(degrees * 100);

vehicles
  .groupBy("by-square", ({ lat, lon }) => `${hundredth(lat)},${hundredth(lon)}`)
  .count("vehicles-in-squares")
  .to(squares);

if (import.meta.main) {
  const running = await app.start({
    bootstrap: process.env.BOOTSTRAP ?? "127.0.0.1:9092",
    closeOnSignal: true,
  });
  await running.ready();
  console.log("Type the name of a vehicle and press Enter.");
  process.stdin.setEncoding("utf8").on("data", (name) => {
    try {
      console.log(running.get(vehicles, String(name).trim()) ?? "not found on this instance");
    } catch (error) {
      // Queries fail during a rebalance.
      console.log((error as Error).message);
    }
  });
  await running.ended;
  process.stdin.destroy();
}
