import type { Feature } from "@/src/features/feature.ts";
import { Repo } from "./repo.model.ts";
import { methods } from "./core/methods.ts";
import { OwnRepos } from "./wiring/tools.ts";
import { startRepos } from "./leader/leader_repos.ts";
import { figures, problems } from "./core/problems.ts";
import { planValuesMigration } from "./core/migration.ts";
import { repoEvent } from "./core/repo_event.ts";
import { repoRoutes } from "./repos.routes.ts";
import { sight } from "./core/sight.ts";

export const repos: Feature<OwnRepos> = {
  name: "repos",
  problems,
  figures,
  tables: { repo: Repo },
  migrations: [planValuesMigration],
  methods,
  sight,
  routes: repoRoutes,
  events: { repo: repoEvent },
  liveTables: ["repo"],
  webhooks: {
    "/hooks/:name": async (backend, { name = "" }, request) =>
      await (await import("./hooks.handlers.ts")).heardHook(backend, name, request),
  },
  readerJobs: {
    readRepoStack: async (place) =>
      await (await import("./wiring/repo_stack.ts")).readRepoStack(place),
  },
  open: (host) => new OwnRepos(host),
  lead: (leader, tools) => startRepos(leader.group, { ...leader, tools }),
};
