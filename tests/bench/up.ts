import { engineFolder } from "@/scripts/fetch_engine.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { measureManyApps } from "./many_apps.ts";

const APPS = 200;

/** Deploys 200 apps on two hosts with Engine 28, or as many as the argument after `up` says. */
export async function run(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const lab = stack.adopt(
    await FleetLab.up("benchup", 2, { engines: [engineFolder("sid")] }),
    (lab) => lab.down(),
  );
  const cwd = stack.adopt(
    await Deno.makeTempDir(),
    (path) => Deno.remove(path, { recursive: true }),
  );
  await lab.form();
  await measureManyApps(lab, cwd, Number(Deno.args[1] ?? APPS));
}
