// test: loaded into a broker process with `node --import`. At SIGUSR2 it collects garbage, and then writes
// the memory use to a file in OTTLA_TEST_HEAP_FOLDER.
import { renameSync, writeFileSync } from "node:fs";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

process.on("SIGUSR2", () => {
  collect();
  setTimeout(() => {
    collect();
    const folder = process.env.OTTLA_TEST_HEAP_FOLDER;
    if (folder === undefined) return;
    const file = `${folder}/heap-${process.pid}.json`;
    const { heapUsed, external, rss } = process.memoryUsage();
    const dataBytes = getHeapSpaceStatistics()
      .filter(({ space_name }) => !/code|trusted/.test(space_name))
      .reduce((sum, { space_used_size }) => sum + space_used_size, 0);
    writeFileSync(`${file}.new`, JSON.stringify({ heapUsed, external, rss, dataBytes }));
    renameSync(`${file}.new`, file);
  }, 50);
});
