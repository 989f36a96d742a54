import type { Entries } from "../verb.ts";

export const REPO: Entries = {
  add: {
    summary: "Deploy the stacks of a Git repository, now and at each change",
    load: () => import("./add.ts"),
  },
  ls: {
    summary: "List Git repositories with their stacks",
    load: () => import("./ls.ts"),
  },
  sync: {
    summary: "Deploy all stacks of a repository again",
    load: () => import("./sync.ts"),
  },
  approve: {
    summary: "Deploy changes that wait for approval",
    load: () => import("./approve.ts"),
  },
  update: {
    summary: "Change the token, branch or tags of a repository",
    load: () => import("./update.ts"),
  },
  pause: {
    summary: "Deploy no commits of a repository for now",
    load: () => import("./pause.ts"),
  },
  resume: {
    summary: "Deploy the newest commit of a paused repository, and follow it again",
    load: () => import("./resume.ts"),
  },
  rm: {
    summary: "Forget repositories; their stacks keep running",
    load: () => import("./rm.ts"),
  },
};
