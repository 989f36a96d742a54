import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { isSecondWriter } from "../../../model/second_writer.ts";
import { isListedAsShared } from "../../../model/shared_data.ts";
import type { Task } from "../../../model/task.ts";
import { dataMounts, writtenSources } from "../../../model/task_data.ts";
import { plainUsers } from "./plain_users.ts";

/** The running containers outside fleet that can damage the data to which these tasks write. */
export async function secondWriters(
  engine: EngineApi,
  tasks: readonly Task[],
  signal: AbortSignal,
): Promise<{ container: string; data: string }[]> {
  const written = tasks.flatMap(writtenMounts);
  if (written.length === 0) return [];
  const names = [...new Set(written.map(({ name }) => name))];
  const found = new Map(
    (await plainUsers(engine, { names, all: false }, signal)).filter((user) =>
      user.writes && written.some((own) => own.name === user.data && isSecondWriter(own, user))
    ).map(({ container, data }) => [container, data]),
  );
  return [...found].map(([container, data]) => ({ container, data }));
}

/** Data on network file systems counts, because two writers damage a database anywhere. */
function writtenMounts(task: Task): { name: string; target: string; image: string }[] {
  const { Mounts = [], Image: image = "" } = task.Spec.ContainerSpec ?? {};
  return Mounts.flatMap((mount) => {
    const Spec = { ContainerSpec: { Mounts: [mount] } };
    const [source] = writtenSources(Spec);
    const name = dataMounts({ ...task, Spec })[0]?.name ?? source;
    return source && name ? [{ name, target: mount.Target ?? "", image }] : [];
  }).filter((mount) => !isListedAsShared(task.ServiceAnnotations?.Labels, mount));
}
