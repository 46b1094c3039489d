// The dialog that creates or edits a connector. It sends only the settings that were changed, so a
// hidden value is never sent back.
import "./connect.css";
import { type ReactNode, useId, useState } from "react";
import { applyCommand } from "../../commands/connect.ts";
import type { ConnectorView, Verdict } from "../../server/connect/connectors.ts";
import type { Finding, Setting } from "../../server/connect/masking.ts";
import type { PluginOption } from "../../server/connect/plugins.ts";
import type { Problem } from "../../server/problem.ts";
import { ApiError, api, asProblem, json } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { ActionDialog, DialogButton } from "../ui/action.tsx";
import { counted } from "../ui/amounts.ts";
import { Button, Field, Input, RemoveButton } from "../ui/controls.tsx";
import { Notice } from "../ui/layout.tsx";
import { ProblemNotice } from "../ui/loaded.tsx";
import { Text, visible } from "../ui/text.tsx";
import { navigate } from "../ui/view.ts";
import { shortClass } from "./work.tsx";
import { useWorkers } from "./workers.tsx";

/** Without a connector, it creates one. */
export function EditButton({ connector }: { connector?: ConnectorView }): ReactNode {
  const locked = {
    disabled: true,
    title: "Start the console with --connect URL and --edit-connectors to allow this.",
  };
  return (
    <DialogButton
      variant="primary"
      icon={connector ? undefined : "plus"}
      {...(!useSession().connect?.mayEdit && locked)}
      dialog={<Editor connector={connector} />}
    >
      {connector ? "Edit" : "Create connector"}
    </DialogButton>
  );
}

/** Null removes a setting. An empty text leaves a hidden value as it is. */
type Edits = ReadonlyMap<string, string | null>;

function useDraft(connector: ConnectorView | undefined) {
  const [name, setName] = useState(connector?.name ?? "");
  const [plugin, setPlugin] = useState(connector?.className ?? "");
  const managed = useWorkers().data?.data.cluster ?? undefined;
  const [cluster] = useState(connector?.cluster ?? managed);
  const [revision] = useState(connector?.revision);
  const [edits, setEdits] = useState<Edits>(new Map());
  const [checked, setChecked] = useState<Verdict & { readonly of: string }>();
  const stored = new Map(connector?.settings.map((setting) => [setting.name, setting]));
  const changes = [...edits]
    .filter(([key, value]) =>
      value ? true : stored.has(key) && (value === null || !stored.get(key)!.isMasked),
    )
    .map(([key, value]) => ({ name: key, value }));
  if (!connector) changes.push({ name: "connector.class", value: plugin });
  const draft = { name: name.trim(), isNew: !connector, changes, revision, cluster };
  const submit = async (route: "validate" | "save"): Promise<Verdict> => {
    const verdict = await json(api.connect[route].$post({ json: draft }));
    setChecked({ ...verdict, of: JSON.stringify(draft) });
    return verdict;
  };
  const choose = (next: string): void => {
    setPlugin(next);
    setEdits(new Map());
    setChecked(undefined);
  };
  const edit = (key: string, value: string | null): void => setEdits(new Map(edits).set(key, value));
  const current = checked?.of === JSON.stringify(draft) ? checked : undefined;
  return {
    name,
    setName,
    plugin,
    choose,
    edits,
    edit,
    stored,
    draft,
    submit,
    current,
    findings: checked?.findings ?? [],
  };
}

type DraftState = ReturnType<typeof useDraft>;

function Editor({ connector }: { connector: ConnectorView | undefined }): ReactNode {
  const state = useDraft(connector);
  const { plugin, draft, submit, current } = state;
  const [check, setCheck] = useState<Problem | "busy" | null>(null);
  const plugins = usePolled(["plugins"], () => api.connect.plugins.$get(), {
    everyMs: false,
    isEnabled: !connector,
  });
  const type = connector?.type ?? plugins.data?.data.find(({ name }) => name === plugin)?.type;
  const isComplete = draft.name !== "" && plugin !== "";
  const validate = (): void => {
    if (check === "busy") return;
    setCheck("busy");
    submit("validate").then(
      () => setCheck(null),
      (error: unknown) => setCheck(asProblem(error)),
    );
  };
  const run = async (): Promise<string> => {
    const errors = (await submit("save")).findings.filter(({ isError }) => isError);
    const names = [...new Set(errors.map(({ name }) => name))].join(", ");
    if (errors.length > 0)
      throw new ApiError({ kind: "invalid", message: `Nothing was saved. Check ${names}.` });
    if (!connector) navigate("connector", { name: draft.name });
    return `${connector ? "Saved" : "Created"} ${draft.name}.`;
  };
  const errors = current?.findings.filter(({ isError }) => isError).length;
  return (
    <ActionDialog
      isWide
      title={connector ? `Edit ${connector.name}` : "Create a connector"}
      verb={connector ? "Save and restart" : "Create"}
      isReady={isComplete && draft.changes.length > 0}
      command={isComplete ? applyCommand(current?.open ?? null) : null}
      run={run}
    >
      {!connector && (
        <div className="fields">
          <Field label="Name">
            <Input value={state.name} onChange={state.setName} />
          </Field>
          <Field label="Plugin">
            <select value={plugin} onChange={({ target }) => state.choose(target.value)}>
              <option value="">Choose…</option>
              {plugins.data?.data.map(({ className, name, type: kind }) => (
                <option key={className} value={name}>
                  {visible(`${shortClass(name)} (${kind})`)}
                </option>
              ))}
            </select>
          </Field>
        </div>
      )}
      {plugins.error && <ProblemNotice problem={asProblem(plugins.error)} />}
      {plugin !== "" && (
        <Settings state={state} isSink={type === "sink"}>
          <Button disabled={!isComplete} aria-busy={check === "busy"} onClick={validate}>
            Validate
          </Button>
          <span role="status">
            {errors === 0 ? "The worker accepts these settings." : errors && counted(errors, "error")}
          </span>
        </Settings>
      )}
      {check !== null && check !== "busy" && <ProblemNotice problem={check} />}
      {isComplete && !current?.open && (
        <small className="muted">
          For the command, put all settings and their secrets into connector.json.
        </small>
      )}
    </ActionDialog>
  );
}

function Settings({
  state,
  isSink,
  children,
}: {
  state: DraftState;
  isSink: boolean;
  children: ReactNode;
}): ReactNode {
  const { plugin, stored, edits, edit, findings, draft } = state;
  const [added, setAdded] = useState("");
  const listId = useId();
  const call = () => api.connect.options.$get({ query: { name: plugin } });
  const all = usePolled(["plugin", plugin], call, { everyMs: false }).data?.data ?? [];
  const options = new Map(all.map((option) => [option.name, option]));
  const usual = all.filter((one) => one.isRequired || one.isImportant).map(({ name }) => name);
  const names = new Set([
    ...(draft.isNew ? [...(isSink ? ["topics"] : []), ...usual, "tasks.max"] : stored.keys()),
    ...edits.keys(),
    ...findings.map(({ name }) => name),
  ]);
  const isFixed = (name: string): boolean => name === "name" || name === "connector.class";
  const isShown = (name: string): boolean =>
    edits.get(name) !== null || findings.some((one) => one.name === name);
  const add = (): void => {
    const name = added.trim();
    const old = stored.get(name);
    if (name !== "" && !isFixed(name))
      edit(name, edits.get(name) ?? (old?.isMasked === false ? old.value : ""));
    setAdded("");
  };
  return (
    <>
      <Findings findings={findings.filter(({ name }) => isFixed(name))} />
      <div className="connector-settings">
        {[...names]
          .filter((name) => !isFixed(name) && isShown(name))
          .map((name) => (
            <SettingField
              key={name}
              name={name}
              option={options.get(name)}
              stored={stored.get(name)}
              edited={edits.get(name)}
              findings={findings.filter((one) => one.name === name)}
              onChange={(value) => edit(name, value)}
            />
          ))}
      </div>
      <div className="row">
        <Input
          aria-label="Another setting"
          placeholder="Another setting"
          list={listId}
          value={added}
          onChange={setAdded}
          onKeyDown={(event) => {
            if (event.key !== "Enter") return;
            event.preventDefault();
            add();
          }}
        />
        <datalist id={listId}>
          {all.map(({ name }) => !names.has(name) && <option key={name} value={name} />)}
        </datalist>
        <Button icon="plus" onClick={add}>
          Add
        </Button>
        {children}
      </div>
    </>
  );
}

function Findings({ findings }: { findings: readonly Finding[] }): ReactNode {
  return findings.map(({ message, isError }) => (
    <Notice key={message} tone={isError ? "bad" : "warning"}>
      <Text isMultiline>{message}</Text>
    </Notice>
  ));
}

interface SettingProps {
  readonly name: string;
  readonly option: PluginOption | undefined;
  readonly stored: Setting | undefined;
  readonly edited: string | null | undefined;
  readonly findings: readonly Finding[];
  readonly onChange: (value: string | null) => void;
}

function SettingField({ name, option, stored, edited, findings, onChange }: SettingProps): ReactNode {
  const value = edited === undefined && stored?.isMasked === false ? stored.value : (edited ?? "");
  const isKept = stored?.isMasked && edited !== null;
  const control = {
    value,
    placeholder: visible(isKept ? `Unchanged: ${stored.value}` : (option?.usual ?? "")),
    "aria-invalid": findings.some(({ isError }) => isError),
    // Takes effect only when the field is mounted, and scrolls it into view.
    autoFocus: edited === "",
  };
  const hasLines =
    stored?.value.includes("\n") || /(pem|query|certificates?|chain|keystore\.key)$/.test(name);
  return (
    <div className="connector-setting">
      <Field
        label={visible(name) + (option?.isRequired ? " (required)" : "")}
        hint={option && <Text>{option.help}</Text>}
      >
        {hasLines ? (
          <textarea {...control} spellCheck={false} onChange={({ target }) => onChange(target.value)} />
        ) : (
          <Input
            {...control}
            {...(option?.type === "PASSWORD" && { type: "password", autoComplete: "new-password" })}
            onChange={onChange}
          />
        )}
      </Field>
      <RemoveButton isSmall label={`Remove ${visible(name)}`} onClick={() => onChange(null)} />
      <Findings findings={findings} />
    </div>
  );
}
