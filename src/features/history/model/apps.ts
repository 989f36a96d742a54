const STACK_LABEL = "com.docker.stack.namespace";

interface Named {
  readonly Name?: string | undefined;
  readonly Labels?: Readonly<Record<string, string>> | undefined;
}

/** An app is a stack, or a service outside all stacks. */
export const appOf = ({ Name = "", Labels }: Named = {}): string => Labels?.[STACK_LABEL] || Name;

export const appsOf = (all: readonly (Named | undefined)[]): string[] =>
  [...new Set(all.map((one) => appOf(one)))].filter(Boolean).sort();
