import { useMemo } from "preact/hooks";
import { useLoaded } from "../hooks.ts";

/** Adds or removes the file's `x-fleet-rules`. The YAML parser loads only with this box. */
export function RulesCheck({ text, onChange }: { text: string; onChange: (text: string) => void }) {
  const loaded = useLoaded("rules", () => import("../../src/core/stack/rules_line.ts"));
  const rules = loaded.kind === "there" ? loaded.value : undefined;
  const isChecked = useMemo(() => rules?.hasComposeRules(text) ?? false, [rules, text]);
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={isChecked}
        disabled={!text || !rules}
        onChange={(event) =>
          rules && onChange(rules.withComposeRules(text, event.currentTarget.checked))}
      />{" "}
      Follow Docker Compose where it differs from Swarm
    </label>
  );
}
