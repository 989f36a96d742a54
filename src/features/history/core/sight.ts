/** A limited account sees what has happened to its own stacks. */
import type { SightRules } from "@/src/model/access/sight.ts";

export const sight: SightRules = {
  happening: {
    show(happening, { whole, visible, owns }) {
      // An app can also be a service outside all stacks, whose name fits the account's patterns.
      const isStack = (app: string) =>
        happening.Service !== app &&
        whole.byName("service", app) === visible.byName("service", app);
      const Apps = happening.Apps.filter((app) => owns(app) && isStack(app));
      return Apps.length > 0 ? { ...happening, Apps } : undefined;
    },
  },
};
