/** The stacks that a person may not change. A stack keeps its names while it is down. */
import { coversStack, type Person } from "../../model/access/person.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { View } from "../../model/view.ts";
import { accessFeatures } from "./feature.ts";

const stackOf = ({ Labels }: ServiceSpec): string => Labels?.["com.docker.stack.namespace"] ?? "";

export function otherStacks(view: View, person: Person): string[] {
  const running = Array.from(view.all("service"), ({ Spec }) => stackOf(Spec));
  const stored = accessFeatures(view).flatMap((feature) => feature.stackNames?.(view) ?? []);
  return [...new Set([...running, ...stored])].filter((stack) => !coversStack(person, stack));
}

/** The services that the next `fleet up` brings back. Their specs have only a name and a stack. */
export const absentServices = (view: View): ServiceSpec[] =>
  accessFeatures(view).flatMap((feature) => feature.absentServices?.(view) ?? []);

export const isNameOf = (stack: string, name: string): boolean =>
  name.startsWith(`${stack}_`) || name.startsWith(`${stack}.`);

/** `shop_eu_db` fits the stacks `shop` and `shop_eu`. The longer name wins. */
export const longerStack = (
  view: View,
  person: Person,
  { stack, name }: { readonly stack: string; readonly name: string },
): string | undefined =>
  otherStacks(view, person).find((other) =>
    other.length > stack.length && isNameOf(other.toLowerCase(), name.toLowerCase())
  );
