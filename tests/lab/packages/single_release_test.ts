import { LAST_RELEASE } from "../support/released.ts";
import { upgradeOnlyManager } from "../support/single_upgrade.ts";

Deno.test("the only manager of the last release is upgraded and goes back", (t) =>
  upgradeOnlyManager(t, LAST_RELEASE.commit));
