// core: the table of the node's settings that have an effect. They have Kafka's names where Kafka has the
// setting, and names that start with "ottla." otherwise. docs/reference/config.md is generated from this
// table. The settings of single topics are in topic-settings.ts.
import {
  boolean,
  choice,
  int,
  list,
  listOf,
  long,
  longMaxText,
  positive,
  setting,
  string,
} from "./setting-types.ts";

/** The value of replica.selector.class that has an effect. */
export const rackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

export const brokerSettings = [
  // ---- Who this node is ----
  setting(
    "process.roles",
    listOf("broker", "controller"),
    "broker,controller",
    "What this node is: a broker (has partitions and serves clients), a controller (votes on the " +
      "metadata), or both.",
    { kafka: "none (required)", reason: "A node that has both roles needs no further settings." },
  ),
  setting("node.id", int(0), null, "The id of this node, unique in the cluster. Required."),
  setting("broker.id", int(0), null, "Older name of node.id."),
  setting(
    "cluster.id",
    string,
    null,
    "The id of the cluster, 22 characters as `ottla format` prints them. When not set, the id in the " +
      "formatted folders is used. A folder of another cluster is refused.",
  ),
  setting(
    "broker.rack",
    string,
    null,
    "The rack of this broker. The replicas of a partition are spread over racks.",
  ),

  // ---- Where it listens ----
  setting(
    "listeners",
    list,
    "PLAINTEXT://:9092",
    "Where clients connect: NAME://host:port, separated by commas. A listener without a host uses " +
      "ottla.listener.default.host, by default the loopback address, since there is no security. Use " +
      "0.0.0.0 to listen on all addresses.",
    {
      kafka: "PLAINTEXT://:9092 on all addresses",
      reason: "Without security, a broker should not be reachable from a network by accident.",
    },
  ),
  setting(
    "advertised.listeners",
    list,
    null,
    "The addresses that clients use, as NAME://host:port with the names from `listeners`. By default the " +
      "same as `listeners`. The entry of the controller listener is for other nodes; it is not used when " +
      "this node is in controller.quorum.voters.",
  ),
  setting(
    "ottla.listener.default.host",
    string,
    "127.0.0.1",
    "The host of listeners without one (listeners, ottla.peer.listener, ottla.http.listener). The " +
      "container image sets 0.0.0.0, since the container's network decides who can connect.",
    {
      kafka: "all addresses",
      reason: "Without security, a broker should not be reachable from a network by accident.",
    },
  ),
  setting(
    "ottla.advertised.default.host",
    string,
    null,
    "The host that clients and other nodes use when a listener has a wildcard (0.0.0.0) and neither " +
      "advertised.listeners nor ottla.peer.advertised.listener names a host. The container image sets the " +
      "container's host name. When not set, such a listener is an error.",
  ),
  setting(
    "inter.broker.listener.name",
    string,
    null,
    "The client listener whose host other nodes use too. By default the first one. Brokers talk to each " +
      "other with gRPC on a port of its own: that of ottla.peer.listener, else of the controller listener, " +
      "else the next free port after this listener's.",
  ),
  setting(
    "listener.security.protocol.map",
    list,
    "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
    "The security protocol of each listener name. Only PLAINTEXT can be used yet, also for the " +
      "controller listener.",
  ),
  setting(
    "controller.listener.names",
    list,
    null,
    "Names in `listeners` that are not for clients. Other nodes connect to the first of them, unless " +
      "ottla.peer.listener is set.",
  ),
  setting(
    "controller.quorum.voters",
    list,
    null,
    "The controllers, as id@host:port or id@host:port:directoryId, separated by commas. The port is that " +
      "of ottla.peer.listener. By default only this node.",
  ),
  setting(
    "ottla.peer.listener",
    string,
    null,
    "host:port where other nodes connect (gRPC). By default the controller listener, else the next free " +
      "port after that of inter.broker.listener.name.",
  ),
  setting(
    "ottla.peer.advertised.listener",
    string,
    null,
    "host:port that other nodes use. By default this node's entry in controller.quorum.voters, else that " +
      "of the controller listener in advertised.listeners, else ottla.peer.listener if it has a host, else " +
      "the advertised host of inter.broker.listener.name.",
  ),
  setting(
    "ottla.http.listener",
    string,
    null,
    "host:port of /livez, /readyz, /healthz, /metrics and /timeline. Disabled when not set.",
  ),
  setting(
    "ottla.http.allowed.hosts",
    list,
    null,
    "Additional host names of ottla.http.listener. On loopback, or when this is set, a request must name " +
      "one of these, an advertised host, localhost or an IP address, so that web pages cannot read it.",
  ),

  // ---- Where its data is ----
  setting(
    "log.dirs",
    list,
    null,
    "The folders for the logs, separated by commas. By default the value of log.dir.",
  ),
  setting("log.dir", string, "ottla-data", "The folder for the logs when log.dirs is not set.", {
    kafka: "/tmp/kafka-logs",
    reason: "Files in /tmp are removed at a restart.",
  }),
  setting(
    "ottla.log.dir.reserve.bytes",
    long(0),
    "16777216",
    "Producers are refused when a disk has less free space than this. The reserve keeps consumer groups, " +
      "open transactions and the cluster's metadata working until space is freed.",
  ),
  setting(
    "metadata.log.dir",
    string,
    null,
    "The folder of the metadata log. By default the first of log.dirs.",
  ),
  setting(
    "ottla.flush.policy",
    choice("durable", "os"),
    "durable",
    "When a replica counts a record as written. durable: once it is on disk (with group commit). os: " +
      "once it is in the page cache, as in Kafka.",
    {
      kafka: "os (log.flush.interval.messages never)",
      reason: "Acknowledged records survive a power cut of all machines at once.",
    },
  ),
  setting(
    "ottla.produce.validation",
    choice("full", "header"),
    "full",
    "What is checked in a produced batch. full: each record. header: only the batch's header and " +
      "checksum.",
  ),

  // ---- Clients ----
  setting("socket.request.max.bytes", int(1), "104857600", "The maximum size of a request, in bytes."),
  setting(
    "max.connections",
    int(0),
    "10000",
    "The maximum number of client connections. A low open file limit lowers it.",
    {
      kafka: "2147483647",
      reason: "All queues and tables have a limit.",
    },
  ),
  setting(
    "max.connections.per.ip",
    int(0),
    "2147483647",
    "The maximum number of client connections from one address.",
  ),
  setting(
    "connections.max.idle.ms",
    long(-1),
    "600000",
    "Client connections that are idle for this long are closed; -1: never.",
  ),
  setting(
    "replica.selector.class",
    choice(rackAwareSelector, "org.apache.kafka.common.replica.LeaderSelector"),
    null,
    "Which replica consumers read from. With RackAwareReplicaSelector, a consumer with a rack " +
      "(client.rack) reads from an in-sync replica in the same rack (KIP-392). By default from the leader.",
  ),
  setting("fetch.max.bytes", int(1024), "57671680", "The maximum number of bytes in a Fetch response."),
  setting(
    "max.incremental.fetch.session.cache.slots",
    int(0),
    "1000",
    "The maximum number of incremental fetch sessions; 0: none.",
  ),
  setting("delete.topic.enable", boolean, "true", "Whether topics can be deleted."),
  setting(
    "auto.create.topics.enable",
    boolean,
    "true",
    "Whether a missing topic is created when a client that allows this requests its metadata.",
  ),
  setting(
    "max.request.partition.size.limit",
    int(1),
    "2000",
    "The maximum number of partitions in a DescribeTopicPartitions response.",
  ),
  setting("num.partitions", int(1), "1", "The number of partitions of topics that are created without one."),
  setting(
    "default.replication.factor",
    int(-1, 32_767),
    "-1",
    "The number of replicas of topics that are created without one; -1: 3, or the number of brokers if " +
      "that is smaller.",
    { kafka: "1", reason: "With one replica, records are lost with one disk." },
  ),

  // ---- Failure detection and replication ----
  setting(
    "broker.heartbeat.interval.ms",
    int(10),
    "250",
    "The interval between heartbeats of a broker to the controller.",
    {
      kafka: "2000",
      reason: "A failed broker is noticed within a second or two, and heartbeats on a stream are cheap.",
    },
  ),
  setting(
    "broker.session.timeout.ms",
    int(100),
    "1500",
    "When no heartbeat came for this long, the controller fences a broker and elects other leaders for " +
      "its partitions.",
    { kafka: "9000", reason: "Clients wait one or two seconds for a new leader instead of ten." },
  ),
  setting(
    "ottla.session.disconnect.grace.ms",
    int(0),
    "200",
    "How soon a broker's session ends after its connection to the controller closed, unless it " +
      "reconnects.",
  ),
  setting(
    "auto.leader.rebalance.enable",
    boolean,
    "true",
    "Whether preferred replicas become leaders again once they are in sync.",
  ),
  setting(
    "leader.imbalance.check.interval.seconds",
    long(1),
    "300",
    "The interval between checks whether preferred replicas should become leaders again.",
  ),
  setting(
    "leader.imbalance.per.broker.percentage",
    int(0),
    "10",
    "The percentage of a broker's preferred leaderships that other brokers may have before it gets them " +
      "back.",
  ),
  setting(
    "replica.lag.time.max.ms",
    long(1),
    "5000",
    "How long a follower may be behind before it leaves the in-sync replicas.",
    { kafka: "30000", reason: "A follower that hangs delays all writes with acks=all for this long." },
  ),
  setting(
    "controller.quorum.election.timeout.ms",
    int(50),
    "1000",
    "When the active controller has been silent for this long, the others elect a new one.",
  ),
  setting(
    "controller.quorum.auto.join.enable",
    boolean,
    "false",
    "Whether a controller that is not a voter makes itself one. A controller that lost its disk first " +
      "removes its old voter. The container image sets true. A controller that was removed for good must " +
      "not be started with true.",
  ),
  setting(
    "metadata.log.max.record.bytes.between.snapshots",
    long(1024),
    "20971520",
    "The size of new metadata records, in bytes, after which a snapshot is written.",
  ),
  setting(
    "ottla.metadata.log.trailing.records",
    int(0),
    "10000",
    "The number of metadata records that are kept although the latest snapshot contains them, for " +
      "followers that are a little behind.",
  ),
  setting(
    "controlled.shutdown.enable",
    boolean,
    "true",
    "Whether a broker moves its leaderships to others before it stops.",
  ),
  setting(
    "unclean.leader.election.enable",
    boolean,
    "false",
    "Whether a replica that is not in sync may become the leader when no other is left, which loses " +
      "records. Topics can override it.",
  ),

  // ---- Logs of all topics ----
  setting(
    "producer.id.expiration.ms",
    int(1),
    "86400000",
    "The state of an idempotent producer can be removed after this much inactivity.",
  ),
  setting(
    "log.retention.check.interval.ms",
    long(1),
    "300000",
    "The interval between checks for old segments to remove.",
  ),
  setting(
    "log.cleaner.enable",
    boolean,
    "true",
    "Whether this broker compacts the logs of topics with cleanup.policy=compact.",
  ),
  setting(
    "log.cleaner.backoff.ms",
    long(1),
    "15000",
    "The interval between checks for logs to compact when none needs it.",
  ),
  setting(
    "log.cleaner.dedupe.buffer.size",
    long(1024),
    "134217728",
    "The maximum memory for the keys of one pass of compaction, in bytes. A key takes 27; more keys take " +
      "more passes.",
  ),
  setting(
    "log.cleaner.io.max.bytes.per.second",
    positive,
    "33554432",
    "The maximum number of bytes that compaction reads and writes in a second.",
    { kafka: "no limit", reason: "Compaction should not slow down producers and consumers." },
  ),
  setting(
    "leader.replication.throttled.rate",
    long(1),
    longMaxText,
    "The maximum number of bytes in a second that this broker sends to replicas that are not in sync. By " +
      "default the broker adapts the rate so that writers are not slowed down.",
  ),
  setting(
    "ottla.broker.replace.after.ms",
    long(-1),
    "-1",
    "When a broker has been away for this many ms, the controller gives its replicas to other brokers; " +
      "-1: never. A broker that is stopped for maintenance is away too.",
  ),
  setting(
    "ottla.log.level",
    choice("trace", "debug", "info", "warn", "error"),
    "info",
    "The lowest level that is logged.",
  ),
] as const;
