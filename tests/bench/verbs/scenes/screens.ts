/** The screens of the dashboard. */
import type { Scene } from "../scene.ts";
import { BACKUP } from "./data.ts";
import { ACCOUNT } from "./settings.ts";

const HEADING = "main h1";
const ROWS = "main tbody tr";

export const SCREENS: Scene = {
  name: "screens",
  needs: [BACKUP, ACCOUNT],
  steps: [
    {
      // The routes can use these variables.
      run: `{ echo service=$(fleet service inspect --format {{.ID}} shop_web)
              echo task=$(fleet service ps -q -f desired-state=running shop_web)
              echo node=$(fleet node ls -q); } >$ROOT/ids`,
    },
    { route: "", shows: "[data-app=shop]" },
    { route: "topology", shows: ".box" },
    { route: "stacks", shows: HEADING },
    { route: "stacks/new", shows: ".cm-content" },
    { route: "stack/shop", shows: ROWS },
    { route: "stack/shop/edit", shows: ".cm-content" },
    { route: "services", shows: ROWS },
    { route: "service/$service", shows: ROWS },
    { route: "logs", shows: ROWS },
    { route: "logs/stack/shop", shows: ".log-line" },
    { route: "terminal/$task", shows: "[data-terminal=connected]" },
    { route: "nodes", shows: ROWS },
    { route: "node/$node", shows: ROWS },
    { route: "networks", shows: ROWS },
    { route: "volumes", shows: ROWS },
    { route: "volumes/saved", shows: ROWS },
    { route: "volumes/backups/$node/shop_rows", shows: ROWS },
    { route: "files", shows: HEADING },
    { route: "domains", shows: HEADING },
    { route: "schedules", shows: HEADING },
    { route: "images", shows: HEADING },
    { route: "notifications", shows: HEADING },
    { route: "people", shows: ROWS },
    { route: "account", shows: HEADING },
    { route: "history", shows: HEADING },
    { route: "events", shows: HEADING },
    { route: "audit", shows: ROWS },
  ],
};
