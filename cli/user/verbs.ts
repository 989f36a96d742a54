import type { Entries } from "../verb.ts";

export const USER: Entries = {
  add: { summary: "Add a person", load: () => import("./add.ts") },
  ls: { summary: "List people", load: () => import("./ls.ts") },
  set: { summary: "Change a person's role or stacks", load: () => import("./set.ts") },
  rm: { summary: "Remove people", load: () => import("./rm.ts") },
  password: { summary: "Set a person's password", load: () => import("./password.ts") },
  "reset-factor": {
    summary: "Remove a person's second factor",
    load: () => import("./reset_factor.ts"),
  },
  token: {
    summary: "Manage tokens for programs",
    verbs: {
      create: {
        summary: "Create a token that expires",
        load: () => import("./token/create.ts"),
      },
      ls: { summary: "List tokens", load: () => import("./token/ls.ts") },
      rm: {
        summary: "Remove tokens",
        load: () => import("./token/rm.ts"),
      },
    },
  },
  session: {
    summary: "Manage logins to the dashboard",
    verbs: {
      ls: {
        summary: "List sessions",
        load: () => import("./session/ls.ts"),
      },
      end: { summary: "Log people out", load: () => import("./session/end.ts") },
    },
  },
  "sign-on": {
    summary: "Log in with an OpenID Connect provider",
    verbs: {
      set: { summary: "Set the provider", load: () => import("./sign_on/set.ts") },
      show: { summary: "Show the provider", load: () => import("./sign_on/show.ts") },
      rm: {
        summary: "Remove the provider",
        load: () => import("./sign_on/rm.ts"),
      },
    },
  },
};
