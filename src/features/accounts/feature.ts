import type { Feature } from "@/src/features/feature.ts";
import { User } from "./model/user.ts";
import { accountChanges } from "./core/account_changes.ts";
import { removedAccountsMigration } from "./core/find_person.ts";
import { methods } from "./core/methods.ts";
import { Accounts, registerAccountRoute } from "./accounts.node.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { userRoutes } from "./routes/users.ts";
import { accountRoutes } from "./routes/account.ts";
import { signOnRoutes } from "./routes/sign_on.ts";
import { ports } from "./ports.wiring.ts";

export const accounts: Feature<Accounts> = {
  name: "accounts",
  tables: { user: User },
  migrations: [removedAccountsMigration],
  methods,
  changesOf: { user: accountChanges },
  // An administrator must be able to log in, in order to finish the upgrade.
  methodsDuringUpgrade: ["user.log-in", "user.check-code", "user.token-used", "user.end-sessions"],
  sight: { user: { show: (user, { person }) => user.ID === person.id ? user : undefined } },
  routes: [...userRoutes, ...accountRoutes, ...signOnRoutes],
  separatesStacks: (view) => view.count("user") > 0,
  open({ node }) {
    const own = new Accounts(() => node.running, realClock, node.files);
    node.watch((changes) => {
      if (changes.some(({ table }) => table === "user")) own.begin();
    });
    return own;
  },
  ports,
  managerCalls: (table, manager) => registerAccountRoute(table, manager, realClock),
  ownMethods: [
    "user.set-password",
    "user.add-factor",
    "user.remove-factor",
    "user.check-code",
    "user.create-token",
    "user.remove-token",
    "user.end-sessions",
  ],
  keepsSomeFromHosts: (view) => [...view.all("user")].some(({ Spec }) => Spec.HideOthers),
  hasTokens: (view) => [...view.all("user")].some(({ Tokens }) => Tokens.length > 0),
  recordTokenUse: (backend, use) => backend.call("user.token-used", use),
};
