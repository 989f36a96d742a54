import type { Entry } from "../verb.ts";

export const COMPOSE: Readonly<Record<string, Entry>> = {
  port: { summary: "Print the public address of a port", load: () => import("./port.ts") },
};
