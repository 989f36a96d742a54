import type { Entries } from "../verb.ts";

export const NOTIFY: Entries = {
  add: { summary: "Add a channel, and send it a test message", load: () => import("./add.ts") },
  ls: { summary: "List channels", load: () => import("./ls.ts") },
  test: { summary: "Send a test message", load: () => import("./send_test_message.ts") },
  rm: { summary: "Remove channels", load: () => import("./rm.ts") },
};
