/** Divides what an import creates into one deployment for each stack, and the rest. */
import { isStackName, STACK_LABEL } from "@/src/core/stack/naming.ts";
import { referencesOf } from "@/src/core/stack/plan/references.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

interface Named {
  readonly Name?: string;
  readonly Labels?: Readonly<Record<string, string>>;
}

/** In the order of their creation. */
export const KINDS = ["Networks", "Secrets", "Configs", "Services"] as const;
type Used = Exclude<typeof KINDS[number], "Services">;
export type Batch = Record<Used, readonly Named[]> & { readonly Services: readonly ServiceSpec[] };

/** Empty outside stacks. */
function stackOf({ Labels }: Named): string {
  const name = Labels?.[STACK_LABEL] ?? "";
  return isStackName(name) ? name : "";
}

export const stacksOf = ({ Services }: Batch): string[] =>
  [...new Set(Services.map(stackOf))].filter(Boolean);

/**
 * The objects that a stack's deployment creates, or for "" those outside all deployments. An object
 * that other stacks use is outside, so that no stack depends on another's success.
 * @param withUsed adds the outside objects that the services use, which a dry run has not created
 */
export function batchOf(all: Batch, stack: string, withUsed = false): Batch {
  const stacks = stacksOf(all);
  const chosen = (kind: Used) =>
    all[kind].filter((one) => {
      const key = kind.toLowerCase() as Lowercase<Used>;
      const users = all.Services.filter((spec) => referencesOf(spec)[key].includes(one.Name ?? ""))
        .map(stackOf);
      const own = stackOf(one);
      const owner = stacks.includes(own) && users.every((user) => user === own) ? own : "";
      return owner === stack || withUsed && users.includes(stack);
    });
  return {
    ...{ Networks: chosen("Networks"), Secrets: chosen("Secrets"), Configs: chosen("Configs") },
    Services: all.Services.filter((spec) => stackOf(spec) === stack),
  };
}
