// Buttons and form fields. They are native elements, so they work by keyboard.
import { type ComponentProps, type ReactNode, useEffect, useState } from "react";
import { useSession } from "../api/session.ts";
import { Icon, type IconName } from "./icon.tsx";

export interface ButtonProps extends ComponentProps<"button"> {
  readonly variant?: "primary" | "danger" | "quiet" | undefined;
  readonly icon?: IconName | undefined;
  /** For a row of a table. */
  readonly isSmall?: boolean | undefined;
  /** It changes the cluster, so a read-only console disables it. */
  readonly changes?: boolean;
}

export function Button({
  variant,
  icon,
  isSmall,
  changes = false,
  children,
  ...rest
}: ButtonProps): ReactNode {
  const isLocked = useSession()?.isReadOnly && changes;
  return (
    <button
      type="button"
      className={`button ${variant ?? ""} ${isSmall ? "small" : ""}`}
      {...rest}
      {...(isLocked && { disabled: true, title: "This console is read-only." })}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

type LabelledButtonProps = ButtonProps & { readonly label: string };

/** A small icon, with its label as a tooltip. */
export function ToolButton({ label, ...rest }: LabelledButtonProps): ReactNode {
  return <Button variant="quiet" isSmall aria-label={label} title={label} {...rest} />;
}

/** A cross that removes what it stands beside. */
export function RemoveButton({ label, ...rest }: LabelledButtonProps): ReactNode {
  return <Button variant="quiet" icon="close" aria-label={label} {...rest} />;
}

/** Labels the one input, select or textarea inside it. */
export function Field({
  label,
  hint,
  children,
}: {
  label: string;
  hint?: ReactNode;
  children: ReactNode;
}): ReactNode {
  return (
    // biome-ignore lint/a11y/noLabelWithoutControl: the control is the child.
    <label className="field">
      <span>{label}</span>
      {children}
      {hint && <small>{hint}</small>}
    </label>
  );
}

interface Controlled<T> {
  readonly value: T;
  readonly onChange: (value: T) => void;
}

type Without<Tag extends "input" | "select"> = Omit<ComponentProps<Tag>, "value" | "onChange">;

export function Input({ onChange, ...rest }: Controlled<string> & Without<"input">): ReactNode {
  return (
    <input
      autoComplete="off"
      spellCheck={false}
      {...rest}
      onChange={({ target }) => onChange(target.value)}
    />
  );
}

/** `options` maps values to labels. */
export function Select<T extends string>(
  props: Controlled<T> & Without<"select"> & { readonly options: Readonly<Record<T, string>> },
): ReactNode {
  const { options, onChange, ...rest } = props;
  return (
    <select {...rest} onChange={({ target }) => onChange(target.value as T)}>
      {Object.entries<string>(options).map(([value, label]) => (
        <option key={value} value={value}>
          {label}
        </option>
      ))}
    </select>
  );
}

export function Check({
  value,
  onChange,
  children,
}: Controlled<boolean> & { children: ReactNode }): ReactNode {
  return (
    <label className="check">
      <input type="checkbox" checked={value} onChange={({ target }) => onChange(target.checked)} />
      {children}
    </label>
  );
}

/** The search field above a list. */
export function Filter({ label, value, onChange }: Controlled<string> & { label: string }): ReactNode {
  return (
    <span className="filter">
      <Icon name="search" />
      <Input type="search" aria-label={label} placeholder={label} value={value} onChange={onChange} />
    </span>
  );
}

export function CopyButton({ text, label }: { text: string; label: string }): ReactNode {
  const [isCopied, setIsCopied] = useState(false);
  useEffect(() => {
    const timer = isCopied ? setTimeout(() => setIsCopied(false), 1_500) : undefined;
    return () => clearTimeout(timer);
  }, [isCopied]);
  // Browsers offer the clipboard only on HTTPS and on localhost.
  if (navigator.clipboard === undefined) return null;
  const copy = (): void =>
    void navigator.clipboard.writeText(text).then(
      () => setIsCopied(true),
      () => {},
    );
  return <ToolButton icon={isCopied ? "good" : "copy"} label={label} onClick={copy} />;
}
