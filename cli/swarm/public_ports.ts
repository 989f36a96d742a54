/** The flag of `join` and `machine add` for ports at public addresses. */
import { PUBLIC_PORTS } from "@/src/model/ports/node_mesh.ts";
import { choice } from "../spec/values.ts";

export const PUBLIC_PORTS_FLAG = [
  "--public-ports <word>",
  "On a public machine: keep opens the ports of all apps, close leads none to other nodes",
  choice(...PUBLIC_PORTS),
] as const;
