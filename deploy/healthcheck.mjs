// entry: the container's health check. Exits with 0 if /readyz reports ready, or prints its response and
// exits with 1.
import { existsSync, readFileSync } from "node:fs";
import { get } from "node:http";
import { tmpdir } from "node:os";

/** The address that the node recorded when it started listening, or else the one in its environment. */
function addressOfNode() {
  try {
    return JSON.parse(readFileSync(`${tmpdir()}/ottla-http.json`, "utf8"));
  } catch {
    const [, port = "8080"] = /:(\d+)$/.exec(process.env.KAFKA_OTTLA_HTTP_LISTENER ?? "") ?? [];
    return { host: "127.0.0.1", port };
  }
}

function end(code, text) {
  process.stdout.write(`${text.trim()}\n`);
  process.exit(code);
}

// A mirror or backup has no /readyz, and would always count as unhealthy.
const command = existsSync("/proc/1/cmdline") ? readFileSync("/proc/1/cmdline", "utf8") : "";
if (command.includes("\0mirror\0run\0"))
  end(0, "the mirror is running; `ottla mirror describe` shows its health");
if (command.includes("\0backup\0run\0")) end(0, "the backup is running; its log and metrics show its health");

const { host, port } = addressOfNode();
get({ host, port, path: "/readyz", timeout: 2_000 }, (answer) => {
  let text = "";
  answer.setEncoding("utf8");
  answer.on("data", (part) => {
    text += part;
  });
  answer.on("end", () => end(answer.statusCode === 200 ? 0 : 1, text));
})
  .on("timeout", () => end(1, `no answer from port ${port} within 2 s`))
  .on("error", (error) => end(1, error.message));
