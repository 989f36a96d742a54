import type { Entries } from "../verb.ts";

export const SCHEDULE: Entries = {
  ls: {
    summary: "List scheduled services with their last and next runs",
    aliases: ["list"],
    load: () => import("./ls.ts"),
  },
};
