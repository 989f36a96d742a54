import { FleetError } from "../../base/errors.ts";
import { lacking, type Levels } from "../../model/levels.ts";
import { outputOf } from "./swap.ts";

/** The levels that a manager's data or a worker's tasks need. */
export interface Needs {
  readonly levels: Levels;
  readonly by: "data" | "tasks" | "network";
}

const WAYS_OUT = {
  data: "demote the node first, or restore a backup of that version on a new installation",
  network: "run fleet network wireguard off first",
  tasks: "drain the node first",
} as const;

/** @throws FleetError invalid if the older executable at `path` lacks a needed level */
export async function checkGoingBack(
  path: string,
  to: string,
  { levels, by }: Needs,
): Promise<void> {
  // Executables before 0.2.0 print no levels, and differ only by their commit.
  const unsaid = Number((await outputOf(path, "--version")).includes("commit ee5c4e6"));
  const said = await outputOf(path, "__levels");
  const own = said.startsWith("{") ? JSON.parse(said) as Levels : {};
  const lacks = lacking(levels, (name) => own[name] ?? unsaid);
  if (!lacks) return;
  throw new FleetError(
    "invalid",
    `fleet ${to} lacks levels of this node's ${by} (${lacks}): ${WAYS_OUT[by]}`,
  );
}
