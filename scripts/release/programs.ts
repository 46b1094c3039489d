// Runs the programs that a release needs, and stops them when the script is interrupted.
import { execFile } from "node:child_process";
import { join } from "node:path";

export const root: string = join(import.meta.dirname, "../..");

/** Aborting it fails the current step, so that the broker and the temporary folder are cleaned up. */
export const interruption: AbortController = new AbortController();

export const env: NodeJS.ProcessEnv = {
  // The settings and logins of the maintainer's own cluster must not reach the trial.
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(KAFKA|OTTLA)_/.test(name))),
  // `npm run --silent` would otherwise also hide the errors of the npm that runs here.
  npm_config_loglevel: "error",
};

const timeoutMinutes = 10;

/** Returns the standard output. Throws with all output if the program fails. */
export function run(program: string, args: readonly string[], cwd = root): Promise<string> {
  const limits = { signal: interruption.signal, timeout: timeoutMinutes * 60_000, maxBuffer: 2 ** 26 };
  return new Promise((resolve, reject) => {
    execFile(program, args, { cwd, env, ...limits }, (error, stdout) => {
      if (error === null) return resolve(stdout);
      const timeout = error.killed ? `It was stopped after ${timeoutMinutes} minutes.` : "";
      reject(new Error(`${error.message}\n${stdout}${timeout}`.trim()));
    });
  });
}
