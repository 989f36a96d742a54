/**
 * One cluster for several test files of one process. `SHARING` in scripts/testing/real_jobs.ts
 * names the files and their order. Only the last one may leave a node changed or down.
 */
import { until } from "../../support/until.ts";
import { FleetLab, showLogs } from "./fleet_lab.ts";

interface Shape {
  readonly hosts: number;
  readonly managers: number;
}

let kept: Shape & { readonly lab: FleetLab } | undefined;

async function discard(): Promise<void> {
  await kept?.lab.down();
  kept = undefined;
}

Deno.test.afterAll(discard);

/** Calls `body` with a formed cluster that has no services. */
export async function withSharedCluster(
  shape: Shape,
  body: (lab: FleetLab) => Promise<void>,
): Promise<void> {
  try {
    if (kept?.hosts === shape.hosts && kept.managers === shape.managers) {
      await removeServices(kept.lab);
    } else {
      await discard();
      kept = { ...shape, lab: await FleetLab.up("shared", shape.hosts) };
      await kept.lab.form(shape);
    }
    await body(kept.lab);
  } catch (error) {
    if (kept) await showLogs(kept.lab);
    await discard();
    throw error;
  }
}

async function removeServices(lab: FleetLab): Promise<void> {
  for (const { Spec } of await lab.get<{ Spec: { Name: string } }[]>("h1", "/services")) {
    const containers = await lab.containers(Spec.Name);
    await lab.fleet("h1", "service", "rm", Spec.Name);
    // A container's grace period would take longer than a new lab.
    await Promise.all(containers.map(({ host, id }) => lab.host(host).docker(["kill", id])));
    await until(`${Spec.Name} is gone`, async () => (await lab.containers(Spec.Name)).length === 0);
  }
}
