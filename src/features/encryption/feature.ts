import type { Feature } from "@/src/features/feature.ts";
import { EncryptionWatch } from "./watch.leader.ts";
import { problems } from "./problems.core.ts";
import { graceMigration } from "./grace.core.ts";

export const encryption: Feature = {
  name: "encryption",
  tables: {},
  problems,
  migrations: [graceMigration],
  lead: (leader) =>
    leader.group.go("encryption", (signal) => new EncryptionWatch(leader).run(signal)),
};
