// shell: maps the routes of the REST API to their handlers. Those under /ottla are not in Kafka Connect.
import type { Metrics } from "../../base/ports/metrics.ts";
import { describeTasks } from "../runtime/worker-metrics.ts";
import { ok, type Routes } from "./api-error.ts";
import { ConnectorsApi } from "./connectors-api.ts";
import { OffsetsApi } from "./offsets-api.ts";
import { PluginsApi, type PluginsDeps } from "./plugins-api.ts";

export function routesOf(deps: PluginsDeps, metrics: Metrics): Routes {
  const connectors = new ConnectorsApi(deps);
  const offsets = new OffsetsApi(deps);
  const plugins = new PluginsApi(deps);
  const serially =
    (change: Routes[string]): Routes[string] =>
    (request) =>
      connectors.changes.run(request, request.params.name!, () => change(request));
  const one = "/connectors/:name";
  return {
    "GET /": plugins.root,
    "GET /health": plugins.health,
    "GET /metrics": async () => ok(await metrics.expose()),
    "GET /connectors": connectors.list,
    "POST /connectors": connectors.create,
    [`GET ${one}`]: connectors.get,
    [`DELETE ${one}`]: connectors.delete,
    [`GET ${one}/config`]: connectors.config,
    [`PUT ${one}/config`]: connectors.putConfig,
    [`PATCH ${one}/config`]: connectors.patchConfig,
    [`GET ${one}/status`]: connectors.status,
    [`GET ${one}/tasks`]: connectors.tasks,
    [`POST ${one}/tasks`]: connectors.internal,
    [`PUT ${one}/fence`]: connectors.internal,
    [`GET ${one}/tasks/:task/status`]: connectors.taskStatus,
    [`POST ${one}/tasks/:task/restart`]: connectors.restartTask,
    [`POST ${one}/restart`]: connectors.restart,
    [`PUT ${one}/pause`]: connectors.pause,
    [`PUT ${one}/resume`]: connectors.resume,
    [`PUT ${one}/stop`]: connectors.stop,
    [`GET ${one}/topics`]: connectors.topics,
    [`PUT ${one}/topics/reset`]: connectors.resetTopics,
    [`GET ${one}/offsets`]: offsets.redacted(offsets.get),
    [`PATCH ${one}/offsets`]: serially(offsets.redacted(offsets.alter)),
    [`DELETE ${one}/offsets`]: serially(offsets.redacted(offsets.reset)),
    "GET /connector-plugins": plugins.plugins,
    "GET /connector-plugins/:name/config": plugins.pluginConfig,
    "PUT /connector-plugins/:name/config/validate": plugins.validate,
    "GET /admin/loggers": plugins.loggers,
    "GET /admin/loggers/:name": plugins.logger,
    "PUT /admin/loggers/:name": plugins.setLogger,
    [`POST /ottla${one}/differences`]: connectors.differences,
    [`POST /ottla${one}/snapshot`]: serially(offsets.redacted(offsets.backfill)),
    [`POST /ottla${one}/dismiss`]: connectors.dismissFlag,
    "GET /ottla/tasks": async (request) => connectors.reports(request, describeTasks(deps.herder)),
    "GET /ottla/logs": async (request) => {
      const lines = deps.lines.since(Number(request.query.get("after") ?? 0), request.query.get("connector"));
      return connectors.reports(request, lines);
    },
  };
}
