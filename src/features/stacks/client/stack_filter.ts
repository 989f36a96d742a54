import { STACK_LABEL } from "../../../core/stack/naming.ts";

export function stackFilter(stack: string): Record<string, readonly string[]> {
  return { label: [`${STACK_LABEL}=${stack}`] };
}
