// Admin calls about the settings of topics and brokers. Unlike the native call, `alterConfigs` replaces all
// settings of a resource.
import type { Admin, DescribeConfigResponse } from "kafkajs";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { ConfigResourceTypes, ConfigSource } from "../constants.ts";
import { KafkaJSBrokerNotFound } from "../errors.ts";
import { type AdminCall, type StartCall, throwFirstError } from "./admin-call.ts";
import { checkArray, refuse } from "./arguments.ts";

interface Resource {
  readonly type: number;
  readonly name: string;
}

const validTypes: readonly number[] = Object.values(ConfigResourceTypes);
const brokerTypes: readonly number[] = [ConfigResourceTypes.BROKER, ConfigResourceTypes.BROKER_LOGGER];

export function configCalls(start: StartCall): Pick<Admin, "describeConfigs" | "alterConfigs"> {
  return {
    async describeConfigs({ resources, includeSynonyms }) {
      checkResources(resources);
      checkField(resources, "configNames", (names) => Array.isArray(names ?? []));
      const call = await start();
      const results = await perBroker(call, "Could not describe configs", resources, async (id, some) => {
        const rows = some.map(({ type, name, configNames }) => ({
          resourceType: type,
          resourceName: name,
          configurationKeys: configNames?.length ? configNames : null,
        }));
        const body = { resources: rows, includeSynonyms: !!includeSynonyms };
        return (await call.routing.toBrokerOrController(id, apis.DescribeConfigs, body)).results;
      });
      const described = results.map(({ errorCode, errorMessage, resourceType, resourceName, configs }) => ({
        errorCode,
        errorMessage,
        resourceType,
        resourceName,
        configEntries: configs.map((row) => ({
          configName: row.name,
          configValue: row.value,
          readOnly: row.readOnly,
          isDefault: row.configSource === ConfigSource.DEFAULT_CONFIG,
          configSource: row.configSource,
          isSensitive: row.isSensitive,
          configSynonyms: row.synonyms.map(({ name, value, source }) => ({
            configName: name,
            configValue: value,
            configSource: source,
          })),
        })),
      }));
      return { resources: described } as DescribeConfigResponse;
    },

    async alterConfigs({ resources, validateOnly }) {
      checkResources(resources);
      checkField(resources, "configEntries", Array.isArray);
      for (const resource of resources) {
        if (
          resource.configEntries.some(
            ({ name, value }) => typeof name !== "string" || typeof value !== "string",
          )
        )
          refuse(`Invalid resource config value: ${JSON.stringify(resource)}`);
      }
      const call = await start();
      const results = await perBroker(call, "Could not alter configs", resources, async (id, some) => {
        const rows = some.map(({ type, name, configEntries }) => ({
          resourceType: type,
          resourceName: name,
          configs: configEntries.map(({ name, value }) => ({ name, value })),
        }));
        const body = { resources: rows, validateOnly: !!validateOnly };
        return (await call.routing.toBrokerOrController(id, apis.AlterConfigs, body)).responses;
      });
      return {
        resources: results.map(({ errorCode, errorMessage, resourceType, resourceName }) => ({
          errorCode,
          errorMessage,
          resourceType,
          resourceName,
        })),
      };
    },
  };
}

function checkResources(resources: readonly Resource[]): void {
  checkArray("resources", resources);
  if (resources.length === 0) refuse("Resources array cannot be empty");
  checkField(resources, "type", (type) => validTypes.includes(type));
  checkField(resources, "name", (name) => typeof name === "string" && name !== "");
}

function checkField<R, Field extends keyof R & string>(
  resources: readonly R[],
  field: Field,
  isValid: (value: R[Field]) => boolean,
): void {
  for (const resource of resources)
    if (!isValid(resource[field]))
      refuse(`Invalid resource ${field} ${resource[field]}: ${JSON.stringify(resource)}`);
}

/** A broker's settings go to that broker, and all others to the controller. */
function perBroker<R extends Resource, Row extends { readonly errorCode: number }>(
  call: AdminCall,
  warning: string,
  resources: readonly R[],
  send: (brokerId: number, some: readonly R[]) => Promise<readonly Row[]>,
): Promise<Row[]> {
  return call.retrying({ codes: [ErrorCode.NOT_CONTROLLER], warning }, async () => {
    const { brokers, controllerId } = await call.metadata([]);
    const byBroker = Map.groupBy(resources, ({ type, name }) => {
      if (!brokerTypes.includes(type)) return controllerId;
      if (brokers.some(({ nodeId }) => String(nodeId) === name)) return Number(name);
      throw new KafkaJSBrokerNotFound(`Broker ${name} not found in the cached metadata`);
    });
    const rows = (await Promise.all([...byBroker].map(([id, some]) => send(id, some)))).flat();
    throwFirstError(rows);
    return rows;
  });
}
