import type { Feature } from "../feature.ts";
import { registriesOf } from "./adapters/registries.ts";
import { methods } from "./core/methods.ts";
import { newerImages, notice, problems } from "./core/report.ts";
import type { Registries } from "./leader/check_tag.ts";
import { checkTags } from "./leader/checker.ts";
import { Tag } from "./model/tag.ts";
import { outdatedRoutes } from "./routes/outdated.ts";

export const updates: Feature<Registries> = {
  name: "updates",
  level: 3,
  tables: { tag: Tag },
  methods,
  audited: { outdated: "cluster" },
  problems,
  notice,
  routes: outdatedRoutes,
  liveTables: ["tag"],
  newerImages,
  open: ({ engine, node }) =>
    registriesOf(engine, (image, signal) => node.registryLogin(image, signal)),
  lead: (leader, own) =>
    leader.group.go("newer images", (signal) => checkTags(leader, own, signal)),
};
