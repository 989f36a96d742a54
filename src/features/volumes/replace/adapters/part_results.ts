/**
 * Turns the plan of a replacement into the node's answer to the leader. The plan has an entry for
 * each area of the data, and the answer has one for each volume or folder.
 */
import type { Kept, PartResult } from "../model/replacement.ts";
import type { AreaPlan, Plan } from "./area_plan.ts";
import type { Targets } from "./targets.ts";

/** A result names at most this many "spared" areas, which stay as they are. */
const MAX_SPARED = 20;

/** How much of the old data is kept: none, the files that differ, or all. */
const LEAST_KEPT_FIRST: readonly Kept[] = ["nothing", "changes", "whole"];

export function resultsOf(names: readonly string[], targets: Targets, plan: Plan): PartResult[] {
  return names.map((name) => resultOf(name, targets, plan));
}

function resultOf(name: string, { inside }: Targets, plan: Plan): PartResult {
  // Data inside other data is replaced with that data, whose result also counts its bytes.
  const isInside = Object.hasOwn(inside, name);
  const outerName = isInside ? inside[name] : name;
  const areaPlans = plan.plans.filter(({ area }) => area.name === outerName);
  const worst = planThatKeepsLeast(areaPlans);
  // Without a plan, the data is left as it is, because the source of the new data lacks it.
  if (!worst) return { name, bytes: 0, kept: "whole", isLeft: true };

  const bytes = isInside ? 0 : areaPlans.reduce((sum, areaPlan) => sum + areaPlan.bytes, 0);
  const spared = plan.spared
    .filter((area) => area.name === name)
    .slice(0, MAX_SPARED)
    .map(({ path, why }) => ({ path, why }));
  return {
    name,
    bytes,
    kept: worst.kept,
    ...(worst.room && { room: worst.room }),
    ...(spared.length > 0 && { spared }),
  };
}

function planThatKeepsLeast(plans: readonly AreaPlan[]): AreaPlan | undefined {
  return LEAST_KEPT_FIRST.flatMap((kept) => plans.filter((plan) => plan.kept === kept))[0];
}
