// Where vehicles are, live: the last position of each, and how many there are in each square of the map. When
// a vehicle moves to another square, the old one has one less.
import { int64, json, string, topic } from "ottla";
import { Streams } from "ottla/streams";

export interface Position {
  readonly lat: number;
  readonly lon: number;
}

/** The key is the vehicle. A vehicle without a value has left. */
export const positions = topic("vehicle-positions", { key: string(), value: json<Position>() });
/** The key is a square: its south-west corner in hundredths of a degree. */
export const squares = topic("vehicles-by-square", { key: string(), value: int64() });

export const app = new Streams("vehicle-map");

/** `running.get(vehicles, "tram 7")` tells where a vehicle is. */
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
  console.log("Type the name of a vehicle, and Enter.");
  process.stdin.setEncoding("utf8").on("data", (name) => {
    try {
      console.log(running.get(vehicles, String(name).trim()) ?? "it is not here");
    } catch (error) {
      // Queries fail while a rebalance brings new tasks.
      console.log((error as Error).message);
    }
  });
  await running.ended;
  process.stdin.destroy();
}
