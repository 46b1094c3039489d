// The Users tab: the SCRAM users in the cluster's metadata.
import { type ReactNode, useState } from "react";
import { deleteUser, setPassword } from "../../commands/access.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { ActionDialog, useDialog } from "../ui/action.tsx";
import { count, counted } from "../ui/amounts.ts";
import { Button, Field, Filter, Input } from "../ui/controls.tsx";
import { Badge, Card, Empty, Notice } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { href, useParameter } from "../ui/view.ts";
import { useAcls, useAuthorizer } from "./acls.tsx";
import { ChangeDialog, LockOut } from "./change-dialog.tsx";
import { GrantDialog } from "./grant-dialog.tsx";

interface User {
  readonly name: string;
  readonly isOwn: boolean;
  readonly credentials: readonly { readonly mechanism: string }[];
}

export function Users(): ReactNode {
  const users = usePolled(["users"], () => api.access.users.$get(), { everyMs: 5_000 });
  const acls = useAcls().data?.data;
  const superUsers = useAuthorizer()?.superUsers;
  const byPrincipal = Map.groupBy(acls ?? [], ({ acl }) => acl.principal);
  const [filter, setFilter] = useParameter("filter");
  const [dialog, open] = useDialog();
  const button = (label: string, opens: ReactNode): ReactNode => (
    <Button changes isSmall aria-haspopup="dialog" onClick={() => open(opens)}>
      {label}
    </Button>
  );
  const aclsOf = ({ name }: User): ReactNode =>
    acls && superUsers?.includes(`User:${name}`) ? (
      "Super user"
    ) : acls ? (
      <a href={href("access", { tab: "acls", filter: `User:${name}` })}>
        {counted(byPrincipal.get(`User:${name}`)?.length ?? 0, "ACL")}
      </a>
    ) : (
      count(null)
    );
  const columns: Column<User>[] = [
    {
      title: "User",
      sortBy: ({ name }) => name,
      cell: ({ name, isOwn }) => (
        <>
          <Text>{name}</Text> {isOwn && <Badge tone="info">This console</Badge>}
        </>
      ),
    },
    {
      title: "Mechanisms",
      wraps: true,
      isMinor: true,
      cell: (user) => user.credentials.map((one) => one.mechanism).join(", "),
    },
    { title: "Rights", width: 104, isNumber: true, cell: aclsOf },
    {
      title: "Actions",
      isActions: true,
      width: 240,
      cell: (user) => (
        <>
          {acls && button("Grant", <GrantDialog to={`User:${user.name}`} />)}{" "}
          {button("Password", <PasswordDialog user={user} />)}{" "}
          {button("Delete", <DeleteDialog user={user} />)}
        </>
      ),
    },
  ];
  return (
    <>
      <Loaded from={users}>
        {(all) => (
          <Card
            title={counted(all.length, "user")}
            actions={<Filter label="Filter users" value={filter} onChange={setFilter} />}
            isFlush
          >
            <Table<User>
              label="Users"
              columns={columns}
              rows={all.filter(({ name }) => name.toLowerCase().includes(filter.toLowerCase()))}
              keyOf={({ name }) => name}
              empty={
                <Empty icon="groups" title={all.length > 0 ? "No match" : "No users"}>
                  Users log in with a password (SCRAM). Certificates and tokens need no entry here.
                </Empty>
              }
            />
          </Card>
        )}
      </Loaded>
      {dialog}
    </>
  );
}

function DeleteDialog({ user: { name, isOwn } }: { user: User }): ReactNode {
  return (
    <ChangeDialog
      title={`Delete the user ${name}`}
      verb="Delete user"
      done={`Deleted the user ${name}.`}
      change={{ deleteUser: name }}
      command={(isForced) => deleteUser(name, isForced, isOwn)}
    >
      <p>Its clients can no longer log in. ACLs that deny it something stay.</p>
    </ChangeDialog>
  );
}

/** Without `user`, it creates one. */
export function PasswordDialog({ user }: { user?: User }): ReactNode {
  const [typed, setTyped] = useState("");
  const [password, setFirst] = useState("");
  const [repeated, setRepeated] = useState("");
  const [acceptsLockOut, setAccepts] = useState(false);
  const isNew = user === undefined;
  const name = user?.name ?? typed.replace(/^User:/, "");
  const run = async (): Promise<string> => {
    await api.access.password.$post({ json: { name, password, isNew, acceptsLockOut } });
    return isNew ? `Created the user ${name}.` : `Replaced the password of ${name}.`;
  };
  const secret = { type: "password", autoComplete: "new-password" };
  return (
    <ActionDialog
      title={isNew ? "Create a user" : `Replace the password of ${name}`}
      verb={isNew ? "Create" : "Replace password"}
      isDestructive={!isNew}
      isReady={name !== "" && password !== "" && password === repeated && (!user?.isOwn || acceptsLockOut)}
      command={name === "" ? null : setPassword(name, isNew)}
      run={run}
    >
      {isNew ? (
        <Field label="Name" hint="ACLs that already name this user apply to it.">
          <Input value={typed} onChange={setTyped} />
        </Field>
      ) : (
        <p>The old password stops working at once.</p>
      )}
      <Field label="New password">
        <Input {...secret} value={password} onChange={setFirst} />
      </Field>
      <Field label="Repeat it" hint={repeated !== "" && repeated !== password && "The passwords differ."}>
        <Input {...secret} value={repeated} onChange={setRepeated} />
      </Field>
      {!isSecureContext && <Notice tone="warning">Without HTTPS, the password travels unencrypted.</Notice>}
      {user?.isOwn && (
        <LockOut value={acceptsLockOut} onChange={setAccepts}>
          The console logs in as this user. It will need a restart with the new password.
        </LockOut>
      )}
    </ActionDialog>
  );
}
