import type { Entry } from "../verb.ts";

export const COMPOSE: Readonly<Record<string, Entry>> = {
  up: { summary: "Create and start the services", load: () => import("./up.ts") },
  down: { summary: "Remove the services and networks", load: () => import("./down.ts") },
  ps: { summary: "List the project's containers", load: () => import("./ps.ts") },
  ls: { summary: "List projects", load: () => import("./ls.ts") },
  logs: { summary: "Show the output of services", load: () => import("./logs.ts") },
  exec: { summary: "Run a command in a running container", load: () => import("./exec.ts") },
  run: { summary: "Run a command in a new container of a service", load: () => import("./run.ts") },
  cp: { summary: "Copy files to or from a container", load: () => import("./cp.ts") },
  pull: { summary: "Pull images for the next up", load: () => import("./pull.ts") },
  build: { summary: "Build images for the next up", load: () => import("./build.ts") },
  stop: { summary: "Stop services", load: () => import("./stop.ts") },
  start: { summary: "Start stopped services", load: () => import("./start.ts") },
  kill: { summary: "Kill services, or send them a signal", load: () => import("./kill.ts") },
  rm: { summary: "Remove stopped services", load: () => import("./rm.ts") },
  config: { summary: "Show the merged compose files", load: () => import("./config.ts") },
  images: { summary: "List the images of the containers", load: () => import("./images.ts") },
  top: { summary: "List the processes of the containers", load: () => import("./top.ts") },
  stats: { summary: "Show what the containers use", load: () => import("./stats.ts") },
  version: { summary: "Show the version", load: () => import("./version.ts") },
  port: { summary: "Print the public address of a port", load: () => import("./port.ts") },
};
