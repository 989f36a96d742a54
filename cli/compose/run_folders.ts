/** The folders of `run --volume`, with which an app's instructions make and restore backups. */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { mountsOf, pathOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { getService } from "../service/shared.ts";
import { fetchNames } from "../tasks.ts";
import type { VerbContext } from "../verb.ts";

const USE_PIPES =
  'pass files through a pipe, as in "fleet compose run -T SERVICE tar c /data >data.tar"';

/** The paths in the container at which the flags mount a file or folder. */
export const folderTargets = (volumes: readonly string[] = []): string[] =>
  volumes.flatMap((text) => /^[./~][^:]*:([^:]+)/.exec(text)?.[1] ?? []).map(cleanPath);

/** The scheduler would advise moving the person's own folder to the node with the data. */
export function withFolderAdvice(error: unknown, targets: readonly string[]): unknown {
  const [problem] = /^.* are on different nodes \(.*?\)(?=:)/.exec(messageOf(error)) ?? [];
  return problem && targets.length > 0
    ? new FleetError(
      "conflict",
      `${problem}: add :ro to send a small file of the project, or ${USE_PIPES}`,
    )
    : error;
}

/**
 * Returns a function that takes the container's node, and warns of the folders if that is another
 * machine. A read-only copy is no mount, and needs no warning.
 */
export async function folderWarner(
  context: VerbContext,
  { ID, hereId }: { readonly ID: string; readonly hereId: string | undefined },
  targets: readonly string[],
): Promise<(nodeId: string) => void> {
  if (targets.length === 0) return () => {};
  const [{ Spec }, names] = await Promise.all([
    getService(context, ID),
    fetchNames(context.client),
  ]);
  const mounts = mountsOf(Spec).filter((mount) => targets.includes(pathOf(mount)));
  return (nodeId) => {
    if (nodeId === hereId) return;
    const node = names.node(nodeId);
    for (const { Source, Target } of mounts) {
      context.warn(`WARNING: ${Target} is ${Source} on ${node}, not on this machine: ${USE_PIPES}`);
    }
  };
}
