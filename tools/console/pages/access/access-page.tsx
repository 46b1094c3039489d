// The Access page: who the console is, and the cluster's users, ACLs and quotas.
import "./access.css";
import type { ReactNode } from "react";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { DialogButton } from "../ui/action.tsx";
import { Figure, Figures, Notice, Page, Tabs, useTab } from "../ui/layout.tsx";
import { Text } from "../ui/text.tsx";
import { Acls, useAcls, useAuthorizer } from "./acls.tsx";
import { GrantDialog } from "./grant-dialog.tsx";
import { QuotaDialog, Quotas } from "./quotas.tsx";
import { PasswordDialog, Users } from "./users.tsx";

const tabs = { users: "Users", acls: "ACLs", quotas: "Quotas" };

const parts = {
  users: { Body: Users, Dialog: PasswordDialog, label: "Create user" },
  acls: { Body: Acls, Dialog: GrantDialog, label: "Grant access" },
  quotas: { Body: Quotas, Dialog: QuotaDialog, label: "Set quota" },
};

export function AccessPage(): ReactNode {
  const tab = useTab(tabs);
  const { Body, Dialog, label } = parts[tab];
  const login = usePolled(["login"], () => api.access.login.$get(), { everyMs: 10_000 }).data?.data;
  const settings = useAuthorizer();
  const acls = useAcls().data?.data;
  const isOpen = acls === null;
  // A login that may not read the brokers' settings cannot tell audit mode from enforcement.
  const isAudit = settings?.isOn && !settings.isEnforced;
  const isSuper = login?.principal && settings?.superUsers?.includes(login.principal);
  const note = isSuper
    ? "Super user"
    : login?.isConfirmed === false
      ? "Not confirmed by the broker"
      : undefined;
  return (
    <Page
      title="Access"
      actions={
        !(isOpen && tab === "acls") && (
          <DialogButton key={tab} variant="primary" icon="plus" dialog={<Dialog />}>
            {label}
          </DialogButton>
        )
      }
    >
      <Figures>
        <Figure label="Console's login" note={note}>
          <Text>{login?.principal ?? login?.assumed ?? "–"}</Text>
        </Figure>
        <Figure label="Connection" note={login?.mechanism ?? undefined}>
          {login?.protocol ?? "–"}
        </Figure>
        <Figure label="Authorizer" tone={isAudit ? "warning" : undefined}>
          {isOpen ? "Off" : isAudit ? "Audit mode" : acls || settings?.isOn ? "On" : "–"}
        </Figure>
      </Figures>
      {isOpen && (
        <Notice tone="info" title="This cluster has no authorizer.">
          Whoever can connect may do everything. To try users and ACLs, run <code>ottla dev --secure</code>.
        </Notice>
      )}
      {isAudit && <Notice tone="warning">In audit mode, denials are logged but not enforced.</Notice>}
      <Tabs tabs={tabs} />
      <Body />
    </Page>
  );
}
