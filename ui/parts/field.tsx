import { useState } from "preact/hooks";
import { VERBATIM } from "./basics.tsx";

interface FieldProps {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
  readonly example?: string | undefined;
  readonly isSecret?: boolean;
  /** Makes the field a text area. */
  readonly rows?: number;
}

export function Field({ label, value, onChange, example = "", isSecret, rows }: FieldProps) {
  const common = {
    ...VERBATIM,
    value,
    placeholder: example,
    onInput: (event: { currentTarget: { value: string } }) => onChange(event.currentTarget.value),
  };
  return (
    <label class="field">
      {label}
      {rows
        ? <textarea {...common} rows={rows} autocomplete="off" />
        // Otherwise browsers fill in the password of the dashboard.
        : isSecret
        ? <input {...common} type="password" autocomplete="new-password" />
        : <input {...common} autocomplete="off" />}
    </label>
  );
}

export function Check(
  { label, value, onChange }: { label: string; value: boolean; onChange: (value: boolean) => void },
) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={value}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />{" "}
      {label}
    </label>
  );
}

/** The values of a form, and a function that gives a field its properties. */
export function useForm<T extends object>(first: T) {
  const [values, setValues] = useState(first);
  const field = <K extends keyof T>(key: K) => ({
    value: values[key],
    onChange: (value: T[K]) => setValues((before) => ({ ...before, [key]: value })),
  });
  return [values, field] as const;
}
