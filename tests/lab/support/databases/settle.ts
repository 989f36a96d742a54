/** What follows each step: the faults end, the cluster comes to rest, and the rows are checked. */
import { hostOf, type Site } from "./site.ts";
import type { Writers } from "./writers.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";

/** Whether a host without a fault has acknowledged a row that was sent after `sinceMs`. */
export const isServedAfter = (site: Site, { last }: Writers, sinceMs: number): boolean =>
  last !== undefined && last.sentMs > sinceMs && !site.faults.has(last.container.host);

/** Ends all faults, and waits until every host is a ready and active node. */
export async function mendNodes(site: Site): Promise<void> {
  await site.heal();
  await site.until("every host is a ready node", async () => {
    const nodes = await site.nodes();
    for (const host of site.hosts) {
      if (nodes.some((node) => hostOf(node) === host)) continue;
      await site.try("fleet leave --force --yes", host);
      await site.join(host);
    }
    const ready = nodes.filter(({ Status }) => Status.State === "ready");
    const closed = ready.filter(({ Spec }) => Spec.Availability !== "active");
    for (const { ID } of closed) await site.try(`fleet node update --availability active ${ID}`);
    return closed.length === 0 && ready.map(hostOf).sort().join() === site.hosts.join() &&
      ready.every(({ Spec, ManagerStatus }) =>
        ManagerStatus?.Reachability === (Spec.Role === "manager" ? "reachable" : undefined)
      );
  });
}

/** Whether nothing moves, copies back or restores the database's data. */
export async function isDataAtRest(site: Site, { database }: Writers): Promise<boolean> {
  const volumes = await Promise.all(database.data.map((name) => site.volume(name)));
  return volumes.every((volume) => !volume?.Move && !volume?.Job);
}

async function isAtRest(site: Site, writers: Writers, sinceMs: number): Promise<boolean> {
  const { service } = writers.database;
  const [container, second] = writers.containers();
  if (second || !isServedAfter(site, writers, sinceMs)) return false;
  const [task, next] = (await site.lab.tasks(service, site.desk))
    .filter(({ DesiredState }) => ["running", "ready"].includes(DesiredState));
  return !next && task !== undefined && isUp(task.Status) && task.DesiredState === "running" &&
    task.Status.ContainerStatus?.ContainerID === container?.id &&
    writers.last?.container.id === container?.id && await isDataAtRest(site, writers);
}

/** Waits until each database has one container that acknowledges rows, and checks all its rows. */
export async function checkRows(site: Site): Promise<void> {
  const sinceMs = Date.now();
  await Promise.all(site.writers.map(async (writers) => {
    const { service } = writers.database;
    await site.until(`${service} runs and has its rows`, async () => {
      if (!await isAtRest(site, writers, sinceMs)) return false;
      const { host } = writers.last!.container;
      // This is where a person reads the age of a copy.
      if (site.isStruck) await site.type(`fleet service ps --no-trunc ${service}`);
      const lost = await writers.check();
      if (lost > 0) site.log(`  ${service} has lost ${lost} rows, as announced`);
      writers.home = host;
      return true;
    });
    Object.assign(writers, { losses: [], mayBeEmpty: false, mayOverlap: false });
  }));
  site.isStruck = false;
  site.assertRules();
}
