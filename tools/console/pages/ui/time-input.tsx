// The field for a point in time. It reads text as the command line does, so a time that is copied
// from any page means the same instant, and it says how it has read any other text.
import { type ReactNode, useId, useRef } from "react";
import { timeOf } from "../../../../base/times.ts";
import { moment } from "./amounts.ts";
import { Button, Input } from "./controls.tsx";

/** Unix milliseconds, or null. */
export const instantOf = (text: string): number | null => timeOf(text.trim());

function readingOf(text: string): string {
  const ms = instantOf(text);
  if (ms === null) return "Like 2026-01-31 12:00+01:00. Without a zone, it is UTC.";
  if (moment(ms) === text) return "";
  if (/^\d+$/.test(text)) return `As milliseconds since 1970: ${moment(ms)}`;
  return `${/:.*[z+-]/i.test(text) ? "That is" : "Without a zone, it is UTC. That is"} ${moment(ms)}`;
}

interface TimeInputProps {
  readonly value: string;
  readonly onChange: (text: string) => void;
}

export function TimeInput({ value, onChange }: TimeInputProps): ReactNode {
  const calendar = useRef<HTMLInputElement>(null);
  const hint = useId();
  const choose = (): void => {
    calendar.current!.value = moment(instantOf(value) ?? Date.now()).slice(0, 19);
    calendar.current!.showPicker();
  };
  return (
    <span className="time-input">
      <Input className="mono" aria-label="Time" aria-describedby={hint} size={30} {...{ value, onChange }} />
      <Button icon="calendar" aria-label="Choose from a calendar" title="Calendar" onClick={choose} />
      <input
        ref={calendar}
        type="datetime-local"
        step={1}
        tabIndex={-1}
        aria-hidden
        onChange={({ target }) => target.value && onChange(moment(new Date(target.value).getTime()))}
      />
      <small id={hint} className="muted">
        {readingOf(value.trim())}
      </small>
    </span>
  );
}
