import type { Handlers } from "@/src/core/control/feature.ts";
import type { Silence } from "@/src/model/stored_job.ts";

interface Methods {
  /** Marks these jobs as without progress, and no others. */
  "job.stalls": {
    args: { stalls: readonly { ID: string; Stall: Silence }[] };
    result: null;
  };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "job.stalls"({ tx }, { stalls }) {
    for (const { Stall: old, ...job } of [...tx.all("job")]) {
      const Stall = stalls.find(({ ID }) => ID === job.ID)?.Stall;
      if (old || Stall) tx.update("job", { ...job, ...(Stall && { Stall }) });
    }
    return null;
  },
};
