import type { Feature } from "../feature.ts";
import { Repo } from "./model/repo.ts";
import { methods } from "./core/methods.ts";
import { OwnRepos } from "./wiring/tools.ts";
import { startRepos } from "./leader/leader_repos.ts";
import { figures, problems } from "./core/problems.ts";

export const repos: Feature<OwnRepos> = {
  name: "repos",
  level: 2,
  problems,
  figures,
  tables: { repo: Repo },
  methods,
  open: (host) => new OwnRepos(host),
  lead: (leader, tools) => startRepos(leader.group, { ...leader, tools }),
};
