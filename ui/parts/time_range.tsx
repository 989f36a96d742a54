interface Props {
  /** Local times, in the format of the browser's date field, or empty. */
  readonly from: string;
  readonly to: string;
  readonly setFrom: (value: string) => void;
  readonly setTo: (value: string) => void;
}

export function TimeRange({ from, to, setFrom, setTo }: Props) {
  return (
    <>
      {([["From", from, setFrom], ["To", to, setTo]] as const).map(([label, value, set]) => (
        <label key={label}>
          {label}
          <input
            type="datetime-local"
            value={value}
            onChange={(event) =>
              set(event.currentTarget.value)}
          />
        </label>
      ))}
    </>
  );
}

/** Converts a local time to seconds since 1970; undefined if the field is empty. */
export function secondsOf(localTime: string): string | undefined {
  const ms = Date.parse(localTime);
  return Number.isNaN(ms) ? undefined : (ms / 1000).toFixed(3);
}
