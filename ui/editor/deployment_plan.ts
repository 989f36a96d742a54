/** Asks the cluster what the editor's files would change, after each pause in typing. */
import { useLayoutEffect, useState } from "preact/hooks";
import { send } from "../api.ts";
import type { LostData } from "@/src/features/stacks/request/lost_data.model.ts";

/** The changes that a deployment of the compose file would make. */
export interface Plan {
  readonly Lines: readonly string[];
  readonly Notes: readonly string[];
  readonly Missing: readonly string[];
  readonly Lost: readonly LostData[];
  readonly NewImages?: readonly string[];
}

/** Debounce delay before the typed text is compared with the cluster. */
const PAUSE_MS = 400;

interface PlanRequest {
  readonly name: string;
  /** The body of the request; undefined while the editor has nothing to plan. */
  readonly body: object | undefined;
  /** Whether the body has the choice of a safe update. */
  readonly isOffered: boolean;
  readonly setOffered: (isOffered: boolean) => void;
  readonly setError: (message: string) => void;
}

/** Undefined until the plan for the present `inputs` has arrived. */
export function usePlan(
  { name, body, isOffered, setOffered, setError }: PlanRequest,
  inputs: readonly unknown[],
): Plan | undefined {
  const [plan, setPlan] = useState<Plan>();
  useLayoutEffect(() => {
    setPlan(undefined);
    setError("");
    if (!body) return;
    let over = false;
    const timer = setTimeout(() => {
      send<Plan>("POST", `/api/fleet/stacks/${name}/plan`, body).then(
        (found) => {
          if (over) return;
          // A new offer changes the request, so its plan follows.
          if (Boolean(found.NewImages) === isOffered) setPlan(found);
          else setOffered(!isOffered);
        },
        (failure) => over || setError(String(failure.message)),
      );
    }, PAUSE_MS);
    return () => {
      over = true;
      clearTimeout(timer);
    };
  }, inputs);
  return plan;
}
