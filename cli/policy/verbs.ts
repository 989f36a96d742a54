import type { Entries } from "../verb.ts";

export const POLICY: Entries = {
  show: { summary: "Show fleet's own settings", load: () => import("./show.ts") },
  set: { summary: "Change fleet's own settings", load: () => import("./set.ts") },
};
