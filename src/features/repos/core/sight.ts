/** A limited account sees the repositories that deploy its stacks, without their other stacks. */
import type { SightRules } from "@/src/model/access/sight.ts";

export const sight: SightRules = {
  repo: {
    show(repo, { owns }) {
      const Stacks = repo.Stacks.filter(({ Name }) => owns(Name));
      return Stacks.length > 0 ? { ...repo, Stacks } : undefined;
    },
    names: ({ Spec, Stacks }) => [Spec.Name, ...Stacks.map(({ Name }) => Name)],
  },
};
