import type { Entries } from "../verb.ts";

export const FLOATING: Entries = {
  add: {
    summary: "Give the cluster an address that a healthy node holds",
    load: () => import("./add.ts"),
  },
  ls: {
    summary: "List floating addresses and their nodes",
    load: () => import("./ls.ts"),
  },
  rm: {
    summary: "Remove floating addresses",
    load: () => import("./rm.ts"),
  },
};
