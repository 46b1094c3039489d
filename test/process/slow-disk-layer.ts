// test: loaded into a broker process with `node --import`. While the file OTTLA_TEST_STUCK_DISK exists,
// writes work, but fsync does not return.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const stuckWhile = process.env.OTTLA_TEST_STUCK_DISK ?? "";
const real = { ...fs };

function fsync(descriptor: number, done: (error: Error | null) => void): void {
  if (stuckWhile !== "" && real.existsSync(stuckWhile)) setTimeout(() => fsync(descriptor, done), 10);
  else real.fsync(descriptor, done);
}

Object.assign(fs, { fsync, fdatasync: fsync });
syncBuiltinESMExports();
