import type { Entries } from "../verb.ts";

export const DOMAIN: Entries = {
  ls: {
    summary: "List the names under which browsers reach services",
    aliases: ["list"],
    load: () => import("./ls.ts"),
  },
  set: {
    summary: "Change who signs certificates, and what the proxy does",
    load: () => import("./set.ts"),
  },
  certificate: {
    summary: "Use a certificate of your own for a domain",
    load: () => import("./certificate.ts"),
  },
  retry: {
    summary: "Order a domain's certificate again now",
    load: () => import("./retry.ts"),
  },
  root: {
    summary: "Print the root for names that no public authority signs",
    load: () => import("./root.ts"),
  },
};
