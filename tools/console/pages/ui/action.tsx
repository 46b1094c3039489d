// The two ways to change something: a button that acts at once, and a dialog that first shows what
// will happen. Both show the equivalent command, run one request at a time, and never repeat it.
import {
  createContext,
  type ReactNode,
  type SubmitEvent,
  use,
  useEffect,
  useId,
  useRef,
  useState,
} from "react";
import { commandText, type OttlaCommand } from "../../commands/ottla-command.ts";
import type { Problem } from "../../server/problem.ts";
import { asProblem } from "../api/client.ts";
import { refreshPage } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { Command, type Commands } from "./command.tsx";
import { Button, type ButtonProps } from "./controls.tsx";
import { ProblemNotice } from "./loaded.tsx";
import { Text } from "./text.tsx";
import { toast } from "./toasts.tsx";

/** Makes the change, and resolves with a sentence that reports it. */
type Run = () => Promise<string>;

function useRun(run: Run): [boolean, () => Promise<string | Problem>] {
  const [isRunning, setIsRunning] = useState(false);
  const start = async (): Promise<string | Problem> => {
    setIsRunning(true);
    try {
      return await run();
    } catch (error) {
      const { kind, message } = asProblem(error);
      const doubt = "\nThe change may have been made. Check before you try again.";
      return { kind, message: kind === "unavailable" ? message + doubt : message };
    } finally {
      setIsRunning(false);
      refreshPage();
    }
  };
  return [isRunning, start];
}

type Trigger = Omit<ButtonProps, "onClick" | "changes">;

/** For a change that is easy to undo. */
export function ActionButton({
  run,
  command,
  ...button
}: Trigger & { run: Run; command: OttlaCommand }): ReactNode {
  const [isRunning, start] = useRun(run);
  const title = commandText(command, useSession().commandLine);
  const onClick = (): void => void (isRunning || start().then((outcome) => toast(outcome, command)));
  return <Button changes title={title} aria-busy={isRunning} {...button} onClick={onClick} />;
}

/** Unmounts the ActionDialog inside it, once that has closed. */
const CloseContext = createContext((): void => {});

/**
 * For the buttons of a table's rows, which can leave the document while their dialog is open. Returns the
 * dialog to render outside the table, and the function that opens one. It keeps the props it was opened with.
 */
export function useDialog(): [ReactNode, (dialog: ReactNode) => void] {
  const [dialog, setDialog] = useState<ReactNode>(null);
  const shown = <CloseContext value={() => setDialog(null)}>{dialog}</CloseContext>;
  return [shown, setDialog];
}

/** `dialog` is mounted only while it is open, so its fields start afresh each time. */
export function DialogButton({ dialog, ...button }: Trigger & { dialog: ReactNode }): ReactNode {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <>
      <Button changes aria-haspopup="dialog" {...button} onClick={() => setIsOpen(true)} />
      {isOpen && <CloseContext value={() => setIsOpen(false)}>{dialog}</CloseContext>}
    </>
  );
}

interface ActionDialogProps {
  readonly title: string;
  /** The label of the button that runs it. */
  readonly verb: string;
  readonly run: Run;
  /** Null while the fields do not make a command yet. */
  readonly command: Commands | null;
  /** False disables the button. */
  readonly isReady?: boolean;
  readonly isDestructive?: boolean;
  readonly isWide?: boolean;
  /** The fields, and what will happen. */
  readonly children: ReactNode;
}

export function ActionDialog(props: ActionDialogProps): ReactNode {
  const { title, verb, command, isReady = true, isDestructive, isWide, children } = props;
  const onClose = use(CloseContext);
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const [isRunning, start] = useRun(props.run);
  const [problem, setProblem] = useState<Problem | null>(null);
  useEffect(() => dialog.current!.showModal(), []);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    event.stopPropagation();
    if (isRunning || !isReady) return;
    setProblem(null);
    const outcome = await start();
    if (typeof outcome !== "string" && dialog.current?.open) return setProblem(outcome);
    dialog.current?.close();
    toast(outcome, command);
  };
  return (
    <dialog ref={dialog} className={isWide ? "wide" : undefined} aria-labelledby={titleId} onClose={onClose}>
      <form onSubmit={(event) => void submit(event)}>
        <h2 id={titleId}>
          <Text>{title}</Text>
        </h2>
        {children}
        {command && <Command command={command} />}
        {problem && <ProblemNotice problem={problem} />}
        <div className="actions">
          <Button onClick={() => dialog.current!.close()}>{isRunning ? "Close" : "Cancel"}</Button>
          <Button
            type="submit"
            variant={isDestructive ? "danger" : "primary"}
            disabled={!isReady}
            aria-busy={isRunning}
          >
            {verb}
          </Button>
        </div>
      </form>
    </dialog>
  );
}
