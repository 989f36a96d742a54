import type { Entries } from "../verb.ts";

export const TASK: Entries = {
  inspect: { summary: "Show tasks in detail", load: () => import("./inspect.ts") },
};
