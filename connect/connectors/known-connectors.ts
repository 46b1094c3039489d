// The connectors that come with Ottla, and the Java classes whose configurations they understand.
import { version } from "../../base/version.ts";
import { type ConnectorType, ConnectorTypes } from "../config/connector-types.ts";
import type { Connector } from "../connector.ts";
import { elasticsearchSink } from "./elasticsearch/elasticsearch-sink.ts";
import { fileSink } from "./files/file-sink.ts";
import { fileSource } from "./files/file-source.ts";
import { spooldirDefaults } from "./files/folder-options.ts";
import { folderSource } from "./files/folder-source.ts";
import { generator } from "./generator.ts";
import { httpSink } from "./http/http-sink.ts";
import { httpSource } from "./http/http-source.ts";
import { jdbcSink } from "./jdbc/jdbc-sink.ts";
import { debeziumSinkDefaults } from "./jdbc/sink/sink-options.ts";
import { jdbcSource } from "./jdbc/source/jdbc-source.ts";
import { postgresChanges } from "./postgres-changes/postgres-changes.ts";
import { hdfsSink } from "./storage/hdfs-sink.ts";
import { s3Sink } from "./storage/s3-sink.ts";
import { s3Source } from "./storage/s3-source.ts";

interface Listed {
  readonly connector: Connector;
  readonly classes: readonly [string, ...string[]];
  readonly typicalOption?: string;
  readonly classDefaults?: NonNullable<ConnectorType["classDefaults"]>;
}

const spooldir = "com.github.jcustenborder.kafka.connect.spooldir.SpoolDir";

const listed: readonly Listed[] = [
  { connector: fileSource, classes: ["org.apache.kafka.connect.file.FileStreamSourceConnector"] },
  { connector: fileSink, classes: ["org.apache.kafka.connect.file.FileStreamSinkConnector"] },
  {
    connector: folderSource,
    classDefaults: spooldirDefaults,
    classes: [
      `${spooldir}CsvSourceConnector`,
      `${spooldir}JsonSourceConnector`,
      `${spooldir}SchemaLessJsonSourceConnector`,
      `${spooldir}LineDelimitedSourceConnector`,
    ],
  },
  {
    connector: jdbcSource,
    classes: ["io.confluent.connect.jdbc.JdbcSourceConnector", "io.aiven.connect.jdbc.JdbcSourceConnector"],
  },
  {
    connector: jdbcSink,
    classes: [
      "io.confluent.connect.jdbc.JdbcSinkConnector",
      "io.aiven.connect.jdbc.JdbcSinkConnector",
      "io.debezium.connector.jdbc.JdbcSinkConnector",
    ],
    classDefaults: { "io.debezium.connector.jdbc.JdbcSinkConnector": debeziumSinkDefaults },
  },
  { connector: postgresChanges, classes: ["io.debezium.connector.postgresql.PostgresConnector"] },
  {
    connector: s3Sink,
    classes: [
      "io.confluent.connect.s3.S3SinkConnector",
      "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector",
    ],
  },
  { connector: s3Source, classes: ["io.confluent.connect.s3.source.S3SourceConnector"] },
  {
    connector: hdfsSink,
    classes: ["io.confluent.connect.hdfs.HdfsSinkConnector", "io.confluent.connect.hdfs3.Hdfs3SinkConnector"],
  },
  {
    connector: elasticsearchSink,
    classes: [
      "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
      "io.aiven.kafka.connect.opensearch.OpensearchSinkConnector",
    ],
  },
  {
    connector: httpSink,
    classes: ["io.aiven.kafka.connect.http.HttpSinkConnector", "io.confluent.connect.http.HttpSinkConnector"],
  },
  { connector: httpSource, classes: ["com.github.castorm.kafka.connect.http.HttpSourceConnector"] },
  { connector: generator, classes: ["io.confluent.kafka.connect.datagen.DatagenConnector"] },
];

export const knownConnectors = new ConnectorTypes(
  listed.map(({ connector, classes: [className, ...aliases], ...more }) => ({
    name: connector.definition.name!,
    className,
    aliases,
    version,
    connector,
    ...more,
  })),
);
