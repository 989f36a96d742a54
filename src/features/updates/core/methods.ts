import type { Handlers } from "../../../core/control/feature.ts";
import { checkManagersKnow } from "../../../core/control/manager_versions.ts";
import { STACK_LABEL } from "../../../core/stack/naming.ts";
import { timeText } from "../../../model/meta.ts";
import { hasRoom, isPending } from "./checks.ts";
import { watchedTags } from "./watched.ts";

interface Methods {
  /**
   * Makes the leader check the images of these stacks now; of all services if none is named. With
   * `onlyNew`, only the images that have had no check yet.
   */
  "outdated.check": { args: { stacks: readonly string[]; onlyNew: boolean }; result: null };
}

declare module "../../../core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "outdated.check"({ tx, nowMs }, { stacks, onlyNew }) {
    checkManagersKnow(tx, "updates", "checks for newer images", 3);
    for (const [ID, users] of watchedTags(tx)) {
      const isMeant = stacks.length === 0 ||
        users.some(({ service }) => stacks.includes(service.Spec.Labels?.[STACK_LABEL] ?? ""));
      if (!isMeant || !hasRoom(tx, ID)) continue;
      const known = tx.get("tag", ID);
      if (onlyNew && !users.some((user) => isPending(known, user))) continue;
      if (known) tx.update("tag", { ...known, Wanted: true });
      else {tx.create("tag", {
          ID,
          Digests: [],
          Versions: [],
          DueAt: timeText(nowMs),
          Wanted: true,
        });}
    }
    return null;
  },
};
