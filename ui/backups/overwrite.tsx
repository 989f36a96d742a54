import { useState } from "preact/hooks";
import { Warnings } from "../parts/basics.tsx";
import { Check } from "../parts/field.tsx";

/** The consent to keep nothing aside. It holds only for the plans that the person has seen. */
export function useOverwrite(plans: readonly ({ readonly Overwrites?: string } | undefined)[]) {
  const reasons = plans.flatMap((plan) => plan?.Overwrites ?? []);
  const [accepted, accept] = useState("");
  const isGiven = reasons.length > 0 && accepted === reasons.join();
  return {
    body: isGiven ? { Overwrite: true } : {},
    missing: reasons.length > 0 && !isGiven ? "Make room, or allow the deletion." : "",
    field: reasons.length > 0 && (
      <>
        <Warnings of={reasons} />
        <Check
          label="Delete the present files that differ, for good"
          value={isGiven}
          onChange={(isOn) => accept(isOn ? reasons.join() : "")}
        />
      </>
    ),
  };
}

export const SET_ASIDE =
  "The data that is replaced is set aside, and the list of volumes shows it.";
