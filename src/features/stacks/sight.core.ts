/** What a limited account sees of the tables of stacks. */
import { ofStack, type Sight, type SightRules } from "@/src/model/access/sight.ts";
import { stacksInName } from "@/src/model/access/stack_names.ts";
import type { Operation } from "./operations/operation.model.ts";

export const sight: SightRules = {
  stack: {
    show: ofStack(({ ID }) => ID),
    names: ({ ID, Data }) => [ID, ...Data.map(({ Source }) => Source)],
  },
  version: {
    show: ofStack(({ Stack }) => Stack),
    names: ({ Stack, Folder }) => [Stack, Folder?.Path],
  },
  deployment: { show: ofStack(({ Stack }) => Stack) },
  edit: { show: ofStack(({ Stack }) => Stack) },
  carryover: { show: ofStack(({ Stack }) => Stack) },
  operation: { show: (operation, sight) => isOwn(operation, sight) ? operation : undefined },
};

/** After a `down`, only the name of a service tells its stack. The longest stack in it decides. */
function isOwn({ Services }: Operation, { whole, visible, owns }: Sight): boolean {
  return Services.every(({ ID, Name }) => {
    if (whole.get("service", ID)) return visible.get("service", ID) !== undefined;
    return owns(stacksInName(Name).find((stack) => whole.get("stack", stack)));
  });
}
