import type { Entries } from "../verb.ts";

export const LAB: Entries = {
  up: { summary: "Start Docker hosts on this machine", load: () => import("./up.ts") },
  status: { summary: "List the hosts of a lab", load: () => import("./status.ts") },
  env: {
    summary: "Print the variables that point clients at a host",
    load: () => import("./env.ts"),
  },
  exec: { summary: "Run a command on a host", load: () => import("./exec.ts") },
  cut: { summary: "Cut the network between two hosts", load: () => import("./cut.ts") },
  heal: { summary: "Restore the network between hosts", load: () => import("./heal.ts") },
  net: { summary: "Add delay or packet loss to the network", load: () => import("./net.ts") },
  address: {
    summary: "Give a host or router another address",
    load: () => import("./address.ts"),
  },
  kill: { summary: "Cut the power of a host", load: () => import("./kill.ts") },
  start: { summary: "Start a killed host again", load: () => import("./start.ts") },
  pause: { summary: "Freeze a host", load: () => import("./pause.ts") },
  resume: { summary: "Resume a paused host", load: () => import("./resume.ts") },
  demo: { summary: "Show a cluster losing a host", load: () => import("./demo.ts") },
  open: { summary: "Print a link to a host's dashboard", load: () => import("./open.ts") },
  down: { summary: "Stop and remove a lab", load: () => import("./down.ts") },
};
