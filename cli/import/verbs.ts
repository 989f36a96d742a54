import type { Entries } from "../verb.ts";

export const IMPORT: Entries = {
  swarm: {
    summary: "Copy the services of a Docker Swarm to this cluster",
    load: () => import("./swarm.ts"),
  },
};
