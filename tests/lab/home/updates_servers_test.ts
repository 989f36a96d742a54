import { checkUpdates } from "../support/home_server/updates.ts";

Deno.test("no broken update of a web app is called working, and no good one is undone", (t) =>
  checkUpdates(t, "home-up-web", ["Paperless", "Nextcloud", "Gitea", "own app"]));
