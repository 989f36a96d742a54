/** Finds containers through the kernel, so that it works without their agent and their engine. */
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";

export interface Container {
  readonly host: string;
  readonly id: string;
  readonly service: string;
  readonly slot: number;
  /** One of its processes, as the machine sees it. */
  readonly pid: number;
}

/** The folders of cgroup v1 and v2. */
const CGROUPS = ["/sys/fs/cgroup/pids", "/sys/fs/cgroup"];

/** The result of `read`, or undefined if its file is gone. */
function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

const foldersIn = (path: string) =>
  unlessGone(() => [...Deno.readDirSync(path)].filter((entry) => entry.isDirectory)) ?? [];

/** The containers of tasks that have a process now. */
export function liveContainers(hosts: readonly LabHost[]): Container[] {
  return hosts.flatMap(({ name: host, layout: { cgroup, folder } }) =>
    CGROUPS.flatMap((root) =>
      foldersIn(root + cgroup).flatMap(({ name: id }) =>
        unlessGone(() => {
          const pid = parseInt(Deno.readTextFileSync(`${root}${cgroup}/${id}/cgroup.procs`));
          const config = Deno.readTextFileSync(`${folder}/docker/containers/${id}/config.v2.json`);
          const task: string = JSON.parse(config).Config.Labels["com.docker.swarm.task.name"];
          const [service = "", slot] = task.split(".");
          return pid > 0 ? [{ host, id, service, slot: Number(slot), pid }] : [];
        }) ?? []
      )
    )
  );
}
