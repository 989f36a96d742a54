import type { Entries } from "../verb.ts";

export const UI: Entries = {
  enable: {
    summary: "Serve the dashboard on all managers, over HTTPS",
    load: () => import("./enable.ts"),
  },
  status: { summary: "Show where the dashboard is served", load: () => import("./status.ts") },
  disable: { summary: "Stop serving the dashboard", load: () => import("./disable.ts") },
};
