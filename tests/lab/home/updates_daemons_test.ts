import { checkUpdates } from "../support/home_server/updates.ts";

Deno.test("no broken update of a daemon or a sidecar is called working, and no good one is undone", (t) =>
  checkUpdates(t, "home-up-other", ["gluetun", "Plex", "dump sidecar", "Pi-hole"]));
