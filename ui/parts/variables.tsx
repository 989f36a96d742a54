import { useState } from "preact/hooks";
import { withoutValue } from "@/src/model/access/hidden_values.ts";

/** Values of environment variables are often passwords, so they stay hidden until a click. */
export function useValuesShown() {
  const [isShown, setShown] = useState(false);
  const button = (
    <button type="button" onClick={() => setShown(!isShown)}>
      {isShown ? "Hide values" : "Show values"}
    </button>
  );
  return [isShown, button] as const;
}

export function Variables({ of }: { of: readonly string[] }) {
  const [isShown, button] = useValuesShown();
  return (
    <>
      <ul class="plain">
        {of.map((line, i) => (
          <li key={i}>
            <code>{isShown ? line : withoutValue(line)}</code>
          </li>
        ))}
      </ul>
      {of.some((line) => line !== withoutValue(line)) && button}
    </>
  );
}
