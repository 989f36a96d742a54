import type { Handlers } from "@/src/core/control/feature.ts";
import type { Stall } from "./stall.model.ts";

interface Methods {
  /** Replaces the list of jobs without progress. */
  "job.stalls": {
    args: { stalls: readonly Pick<Stall, "ID" | "NodeIDs" | "Since">[] };
    result: null;
  };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "job.stalls"({ tx }, { stalls }) {
    for (const { ID } of [...tx.all("stall")]) {
      if (!stalls.some((stall) => stall.ID === ID)) tx.remove("stall", ID);
    }
    for (const stall of stalls) {
      const old = tx.get("stall", stall.ID);
      if (old) tx.update("stall", { ...old, ...stall });
      else tx.create("stall", stall);
    }
    return null;
  },
};
