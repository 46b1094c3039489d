// shell: the routes for the worker itself: its health, plugins, validation and loggers.
import { loginOutageIn } from "../../client/shells.ts";
import { withStoredSecrets } from "../config/masked-config.ts";
import { readConfigObject } from "../config/properties.ts";
import { definitionsOf, validationResponse } from "../config/validation.ts";
import { converterClasses, findConverter, headerClass } from "../data/converters.ts";
import { isObject } from "../data/schema.ts";
import type { OptionTable } from "../options.ts";
import { type LoggerLevel, type LogLines, logLevels } from "../runtime/log-lines.ts";
import { configRecords } from "../state/config-state.ts";
import { predicates } from "../transforms/known-transforms.ts";
import { ApiError, type ApiRequest, type ApiResponse, flagOf, notFound, ok } from "./api-error.ts";
import { checkConfig, nameProblem } from "./check-config.ts";
import type { ApiDeps } from "./connectors-api.ts";

/** The Kafka Connect release whose API this matches. Tools use it to decide which features to offer. */
const apiVersion = "4.0.0";
const stuckMs = 10_000;

export interface PluginsDeps extends ApiDeps {
  readonly version: string;
  readonly lines: LogLines;
  /** Returns the names of the loggers that changed. */
  readonly setLogLevel: (logger: string, level: string) => string[];
}

const loggerBody = ({ level, lastModified }: LoggerLevel): object => ({ level, last_modified: lastModified });

export class PluginsApi {
  readonly #deps: PluginsDeps;
  #clusterId: string | null = null;

  constructor(deps: PluginsDeps) {
    this.#deps = deps;
  }

  root = async (): Promise<ApiResponse> => {
    this.#clusterId ??= (await this.#deps.herder.state.admin.describeCluster()).clusterId;
    return ok({
      version: apiVersion,
      commit: `ottla-${this.#deps.version}`,
      kafka_cluster_id: this.#clusterId,
    });
  };

  health = async (): Promise<ApiResponse> => {
    const { herder } = this.#deps;
    if (!herder.isReady) {
      return { status: 503, body: { status: "starting", message: "Worker is still starting up." } };
    }
    if (herder.silentMs > stuckMs) {
      const message = "Worker was unable to handle this request and may be unable to handle other requests.";
      return { status: 500, body: { status: "unhealthy", message } };
    }
    if (herder.absence !== null) {
      // Probes get 200, because a restart would not help. The route needs no login, so it names no address.
      const missing = loginOutageIn(herder.absence) ? "the identity provider" : "the group's coordinator";
      const message = `Worker is out of its group and runs no tasks. It is waiting for ${missing}.`;
      return ok({ status: "degraded", message });
    }
    const message = "Worker has completed startup and is ready to handle requests.";
    return ok({ status: "healthy", message });
  };

  plugins = async ({ query }: ApiRequest): Promise<ApiResponse> => {
    const { types, transforms } = this.#deps.context;
    const connectors = types.all.map(({ className, connector, version }) => ({
      class: className,
      type: connector.kind,
      version,
    }));
    if (flagOf(query, "connectorsOnly") !== false) return ok(connectors);
    const { version } = this.#deps;
    const more = (type: string, names: Iterable<string>): object[] =>
      [...names].map((name) => ({ class: name, type, version }));
    return ok([
      ...connectors,
      ...more("converter", converterClasses),
      ...more("header_converter", [headerClass]),
      ...more("transformation", transforms.keys()),
      ...more("predicate", predicates.keys()),
    ]);
  };

  #optionsOf(name: string): OptionTable {
    const { types, transforms } = this.#deps.context;
    const options =
      types.find(name)?.connector.options ?? transforms.get(name)?.options ?? predicates.get(name)?.options;
    if (options !== undefined) return options;
    if (![...converterClasses, headerClass].includes(name)) throw notFound(`Unknown plugin ${name}.`);
    return findConverter(name, "converter").options;
  }

  pluginConfig = async ({ params }: ApiRequest): Promise<ApiResponse> =>
    ok(definitionsOf(this.#optionsOf(params.name!)));

  /** With `?check=false`, the connector does not contact its external system. */
  validate = async ({ params, body, query }: ApiRequest): Promise<ApiResponse> => {
    const { context, clock, herder } = this.#deps;
    const given = readConfigObject(body);
    const stored = herder.state.configs.get(given.name ?? "")?.config;
    const sent = { "connector.class": params.name!, ...given };
    const config = withStoredSecrets(context, sent, stored);
    const type = context.types.need(config);
    if (context.types.find(params.name!, config) !== type) {
      throw new ApiError(
        400,
        `Included connector type ${given["connector.class"]} does not match request type ${params.name}`,
      );
    }
    const found = await checkConfig(context, config, clock, flagOf(query, "check") === false);
    const problems = new Map(found.problems);
    const ofName = nameProblem(config.name ?? "");
    if (ofName !== null) problems.set("name", ofName);
    return ok(validationResponse(type, sent, context, { problems, warnings: found.warnings }));
  };

  loggers = async (): Promise<ApiResponse> => {
    const { loggers } = this.#deps.lines;
    const names = [...loggers.keys()].sort();
    return ok(Object.fromEntries(names.map((name) => [name, loggerBody(loggers.get(name)!)])));
  };

  logger = async ({ params }: ApiRequest): Promise<ApiResponse> => {
    const found = this.#deps.lines.loggers.get(params.name!);
    if (found === undefined) throw notFound(`Logger ${params.name} not found.`);
    return ok(loggerBody(found));
  };

  setLogger = async ({ params, body, query }: ApiRequest): Promise<ApiResponse> => {
    const given = isObject(body) ? body.level : undefined;
    if (given === undefined) {
      throw new ApiError(400, "Desired 'level' parameter was not specified in request.");
    }
    const level = String(given).toUpperCase();
    if (!logLevels.includes(level)) throw notFound(`invalid log level '${given}'.`);
    const name = params.name!;
    if (query.get("scope")?.toLowerCase() === "cluster") {
      await this.#deps.herder.state.writeConfigs([configRecords.logger(name, level)]);
      return { status: 204 };
    }
    return ok(this.#deps.setLogLevel(name, level));
  };
}
