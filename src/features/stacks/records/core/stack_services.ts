/** Finds the services of a stack, and the stack of an object. */
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Config } from "@/src/model/files/config.ts";
import { rulesOfServices } from "@/src/core/stack/rules.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import type { Stack } from "../model/stack.ts";

/** The name of the stack that an object belongs to, or "". */
export const stackOf = ({ Spec }: { readonly Spec: Pick<Config["Spec"], "Labels"> }): string =>
  Spec.Labels?.[STACK_LABEL] ?? "";

/** The stack's services, including the one-offs. */
export const withOneOffs = (view: View, stack: string): Service[] =>
  [...view.all("service")].filter((service) => stackOf(service) === stack);

/** The stack's services, without the one-offs. */
export const servicesOf = (view: View, stack: string): Service[] =>
  withOneOffs(view, stack).filter(({ OneOff }) => !OneOff);

/** Whether the stack follows Compose or Swarm, by its services or else by its last deployment. */
export function rulesOfStack(view: View, stack: string): Stack["Rules"] {
  const specs = servicesOf(view, stack).map(({ Spec }) => Spec);
  if (specs.length > 0) return rulesOfServices(specs);
  return view.get("stack", stack)?.Rules ?? "swarm";
}
