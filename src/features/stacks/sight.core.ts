/** What a limited account sees of the tables of stacks. */
import { ofStack, type SightRules } from "@/src/model/access/sight.ts";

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
};
