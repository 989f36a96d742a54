import type { Entries } from "../verb.ts";

export const IMAGE: Entries = {
  push: {
    summary: "Store an image of a Docker Engine in the cluster",
    load: () => import("./push.ts"),
  },
  ls: {
    summary: "List the images that the cluster stores",
    aliases: ["list"],
    load: () => import("./ls.ts"),
  },
  inspect: { summary: "Show images in detail", load: () => import("./inspect.ts") },
  rm: { summary: "Remove images", aliases: ["remove"], load: () => import("./rm.ts") },
  prune: { summary: "Remove images that nothing needs", load: () => import("./prune.ts") },
};
