/** Measures fleet's copies from h1 to h2. Each machine has one disk of the given file system. */
import type { StandbyState } from "@/src/model/stacks/standby_state.ts";
import type { FileSystem } from "../../lab/support/home_server/disks.ts";
import {
  type HomeServer,
  PROJECTS,
  withHomeServer,
} from "../../lab/support/home_server/home_server.ts";
import { until } from "../../support/until.ts";
import type { App } from "./apps.ts";
import {
  agentUsage,
  type CopyCost,
  directIo,
  diskMibFor,
  type Pace,
  usedBytes,
} from "./copy_cost.ts";
import {
  change,
  dataBytes,
  fill,
  FOLDER,
  gapsMs,
  STACK,
  STEP_MS,
  writeProject,
} from "./running_app.ts";

const POLL_MS = 250;

/** The counters at the arrival of a copy. */
interface Reading {
  readonly atMs: number;
  readonly cpuMs: number;
  readonly writtenBytes: number;
  readonly gapsMs: readonly number[];
}

async function read(server: HomeServer): Promise<Reading> {
  const source = agentUsage(server.host("h1"));
  const standby = agentUsage(server.host("h2"));
  return {
    atMs: Date.now(),
    cpuMs: source.cpuMs + standby.cpuMs,
    writtenBytes: standby.writtenBytes,
    gapsMs: await gapsMs(server.host("h1")),
  };
}

/** Waits for a copy of the data as it is now. @returns the most room that h2 has used meanwhile */
async function untilCopied(server: HomeServer): Promise<number> {
  const changedAtMs = Date.now();
  let mostBytes = 0;
  const isCopied = async () => {
    mostBytes = Math.max(mostBytes, usedBytes(server.host("h2"), PROJECTS));
    const standby = await server.lab.get<StandbyState>("h1", `/fleet/stacks/${STACK}/standby`);
    if (standby.State !== "ready") throw new Error(JSON.stringify(standby));
    return Date.parse(standby.CopiedAt!) >= changedAtMs;
  };
  await until("the changes are copied", isCopied, STEP_MS, POLL_MS);
  return mostBytes;
}

/** Starts the app on h1. Its image is on h2 beforehand, so that it takes none of the copy's room. */
async function startApp(server: HomeServer, app: App): Promise<void> {
  const h1 = server.host("h1");
  const h2 = server.host("h2");
  for (const host of server.hosts) await host.sh(directIo(PROJECTS));
  await server.form();
  await app.loadImage(h1);
  const otherEngine = `unix://${h2.labHost.layout.engineSocket}`;
  await h1.sh(`docker save ${app.image} | docker -H ${otherEngine} load`);
  await writeProject(h1, app);
  await h1.sh("fleet up --quiet", { cwd: FOLDER });
  await fill(h1, app);
  await h2.sh(`sync -f ${PROJECTS}`);
}

/**
 * A copy's cost is all that the two agents do from the arrival of the copy before to its own. That
 * includes the work after a copy, and the agents' idle work.
 */
export async function fleetCosts(
  app: App,
  fileSystem: FileSystem,
  pace: Pace,
): Promise<CopyCost[]> {
  const costs: CopyCost[] = [];
  const machines = {
    hosts: 2,
    parts: ["system disk" as const],
    systemDiskMib: diskMibFor(app),
    systemFileSystem: fileSystem,
  };
  await withHomeServer("bench-standby", machines, async (server) => {
    const h1 = server.host("h1");
    await startApp(server, app);
    const emptyBytes = usedBytes(server.host("h2"), PROJECTS);
    const command = `fleet stack standby --every ${pace.everySeconds}s ${STACK}`;
    await h1.sh(command, { timeoutMs: STEP_MS });
    let before = await read(server);
    for (let copy = 0; copy < pace.copies; copy++) {
      await change(h1, app);
      const mostBytes = await untilCopied(server);
      const after = await read(server);
      costs.push({
        writtenBytes: after.writtenBytes - before.writtenBytes,
        roomFactor: (mostBytes - emptyBytes) / await dataBytes(h1),
        cpuMs: after.cpuMs - before.cpuMs,
        frozenMs: Math.max(0, ...after.gapsMs.slice(before.gapsMs.length)),
        intervalMs: after.atMs - before.atMs,
      });
      before = after;
    }
  });
  return costs;
}
