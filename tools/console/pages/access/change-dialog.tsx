// The dialog for a change of ACLs. The server says what it would do, and later does exactly that.
import { type ReactNode, useEffect, useState } from "react";
import type { OttlaCommand } from "../../commands/ottla-command.ts";
import type { AccessChange } from "../../server/access/routes.ts";
import { api, asProblem } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { ActionDialog } from "../ui/action.tsx";
import { Check } from "../ui/controls.tsx";
import { Notice } from "../ui/layout.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { Text } from "../ui/text.tsx";

/** True once `key` has stayed the same for a moment, so that half a word is not sent and refused. */
function useIsSettled(key: string): boolean {
  const [settled, setSettled] = useState(key);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(key), 350);
    return () => clearTimeout(timer);
  }, [key]);
  return settled === key;
}

export function Lines({ lines }: { lines: readonly string[] }): ReactNode {
  return (
    <div className="acl-lines">
      {[...new Set(lines)].map((line) => (
        <div key={line}>
          <Text>{line}</Text>
        </div>
      ))}
    </div>
  );
}

interface LockOutProps {
  readonly children: string;
  readonly value: boolean;
  readonly onChange: (value: boolean) => void;
}

export function LockOut({ children, ...check }: LockOutProps): ReactNode {
  return (
    <>
      <Notice tone="bad" text={children} />
      <Check {...check}>Do it anyway</Check>
    </>
  );
}

interface ChangeDialogProps {
  readonly title: string;
  readonly verb: string;
  readonly done: string;
  /** Null while fields are empty. */
  readonly change: AccessChange | null;
  readonly command: (isForced: boolean) => OttlaCommand;
  readonly children?: ReactNode;
}

export function ChangeDialog(props: ChangeDialogProps): ReactNode {
  const { title, verb, done, change, command, children } = props;
  const key = JSON.stringify(change);
  const isEnabled = useIsSettled(key) && change !== null;
  const fetchPreview = () => api.read.access.preview.$post({ json: { change: change! } });
  const { data, error, isFetching } = usePolled(["access-preview", key], fetchPreview, {
    everyMs: false,
    isEnabled,
  });
  const preview = isEnabled && !isFetching && error === null ? data : undefined;
  const [acceptedFor, setAcceptedFor] = useState<string | null>(null);
  const acceptsLockOut = acceptedFor === key;
  const isNothing = change?.grant !== undefined && preview?.added.length === 0;
  const run = async (): Promise<string> => {
    const shown = { added: [...preview!.added], removed: [...preview!.removed], acceptsLockOut };
    await api.access.apply.$post({ json: { change: change!, shown } });
    return done;
  };
  return (
    <ActionDialog
      title={title}
      verb={verb}
      run={run}
      command={change && command(!!preview?.lockOut)}
      isDestructive={change !== null && change.grant === undefined}
      isReady={preview !== undefined && !isNothing && (preview.lockOut === null || acceptsLockOut)}
    >
      {children}
      {change && !preview && (error ? <ProblemNotice problem={asProblem(error)} /> : <Loading />)}
      {isNothing && <Notice tone="info">These ACLs already exist.</Notice>}
      {Object.entries({ added: preview?.added, removed: preview?.removed }).map(
        ([how, lines]) =>
          !!lines?.length && (
            <div key={how}>
              <strong>Will be {how}</strong>
              <Lines lines={lines} />
            </div>
          ),
      )}
      {[...new Set(preview?.warnings)].map((warning) => (
        <Notice key={warning} tone="warning" title="Note:" text={warning} />
      ))}
      {preview?.lockOut && (
        <LockOut value={acceptsLockOut} onChange={(isOn) => setAcceptedFor(isOn ? key : null)}>
          {preview.lockOut}
        </LockOut>
      )}
    </ActionDialog>
  );
}
