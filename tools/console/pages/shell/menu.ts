// The pages of the console, and their places in the menu.
import type { ComponentType } from "react";
import { AccessPage } from "../access/access-page.tsx";
import { BenchmarkPage } from "../benchmark/benchmark-page.tsx";
import { BrokerPage } from "../cluster/broker-page.tsx";
import { BrokersPage } from "../cluster/brokers-page.tsx";
import { OverviewPage } from "../cluster/overview-page.tsx";
import { PlanPage } from "../cluster/plan-page.tsx";
import { ConnectPage } from "../connect/connect-page.tsx";
import { ConnectorPage } from "../connect/connector-page.tsx";
import { FailoverPage } from "../failover/failover-page.tsx";
import { GroupPage } from "../groups/group-page.tsx";
import { GroupsPage } from "../groups/groups-page.tsx";
import { NewSchemaPage } from "../schemas/new-schema-page.tsx";
import { SchemasPage } from "../schemas/schemas-page.tsx";
import { SubjectPage } from "../schemas/subject-page.tsx";
import { ApplicationPage } from "../streams/application-page.tsx";
import { StreamsPage } from "../streams/streams-page.tsx";
import { TopicPage } from "../topics/topic-page.tsx";
import { TopicsPage } from "../topics/topics-page.tsx";
import { TransactionsPage } from "../transactions/transactions-page.tsx";
import type { IconName } from "../ui/icon.tsx";

export interface MenuItem {
  readonly title: string;
  readonly icon: IconName;
  /** By their names in the URL. The menu links to the first. */
  readonly pages: Readonly<Record<string, ComponentType>>;
}

export const menu: Readonly<Record<string, readonly MenuItem[]>> = {
  Cluster: [
    { title: "Overview", icon: "overview", pages: { "": OverviewPage } },
    { title: "Failover", icon: "failover", pages: { failover: FailoverPage } },
    {
      title: "Brokers",
      icon: "brokers",
      pages: { brokers: BrokersPage, broker: BrokerPage, rebalance: PlanPage },
    },
    { title: "Benchmark", icon: "benchmark", pages: { benchmark: BenchmarkPage } },
  ],
  Data: [
    { title: "Topics", icon: "topics", pages: { topics: TopicsPage, topic: TopicPage } },
    {
      title: "Schemas",
      icon: "schemas",
      pages: { schemas: SchemasPage, subject: SubjectPage, "new-schema": NewSchemaPage },
    },
    { title: "Groups", icon: "groups", pages: { groups: GroupsPage, group: GroupPage } },
    { title: "Transactions", icon: "transactions", pages: { transactions: TransactionsPage } },
  ],
  Processing: [
    { title: "Streams", icon: "streams", pages: { streams: StreamsPage, application: ApplicationPage } },
    { title: "Connect", icon: "connect", pages: { connect: ConnectPage, connector: ConnectorPage } },
  ],
  Security: [{ title: "Access", icon: "access", pages: { access: AccessPage } }],
};
