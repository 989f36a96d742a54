import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { useLoaded } from "../hooks.ts";

interface ChosenRules {
  /** The text to deploy. Undefined while the text or the parser loads. */
  readonly file: string | undefined;
  readonly box: JSX.Element;
}

/**
 * The box for the file's `x-fleet-rules`. A text without that key gets it only on its way to the
 * cluster, so that neither typing nor pasting undoes the choice. The YAML parser loads only here.
 */
export function useRules(
  text: string | undefined,
  { isPreselected, onChange }: { isPreselected: boolean; onChange: (text: string) => void },
): ChosenRules {
  const loaded = useLoaded("rules", () => import("@/src/core/stack/write/rules_line.ts"));
  const rules = loaded.kind === "there" ? loaded.value : undefined;
  const [isWanted = isPreselected, setWanted] = useState<boolean>();
  const [file, isChecked] = useMemo((): [string | undefined, boolean] => {
    if (loaded.kind === "loading" || text === undefined) return [undefined, isWanted];
    if (!rules) return [text, false];
    if (rules.namesRules(text)) return [text, rules.hasComposeRules(text)];
    return [rules.withComposeRules(text, isWanted), isWanted];
  }, [loaded, text, isWanted]);
  const choose = (isOn: boolean): void => {
    setWanted(isOn);
    if (rules && text) onChange(rules.withComposeRules(text, isOn));
  };
  const box = (
    <label class="check">
      <input
        type="checkbox"
        checked={isChecked}
        disabled={!rules}
        onChange={(event) => choose(event.currentTarget.checked)}
      />{" "}
      Follow Docker Compose where it differs from Swarm
    </label>
  );
  return { file, box };
}
