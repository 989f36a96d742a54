/**
 * The filter of Docker's API that selects the services, networks, secrets or configs of a stack.
 */
import { STACK_LABEL } from "@/src/core/stack/naming.ts";

export function stackFilter(stack: string): Record<string, readonly string[]> {
  return { label: [`${STACK_LABEL}=${stack}`] };
}
