/** A node with real disks and no containers, for the tests that replace data. */
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { silentLogger } from "@/src/base/log.ts";
import { tagsOf } from "@/src/features/backups/repository/adapters/write_tags.ts";
import { listAside } from "@/src/features/volumes/set_aside/adapters/entries.ts";
import { Checkpoints } from "@/src/features/volumes/checkpoints/adapters/checkpoints.ts";
import { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { replaceStep } from "@/src/features/volumes/request_sources.adapters.ts";
import { Restic } from "@/src/features/backups/repository/adapters/restic.ts";
import type {
  ReplaceRequest,
  ReplaceStep,
} from "@/src/features/volumes/replace/model/replacement.ts";
import { REPLACE_CALLS } from "@/src/features/volumes/replace/model/replace_calls.ts";
import { decode } from "@/src/model/json.ts";
import { emptyRepository } from "./backup_node.ts";
import { printTrees } from "./tree_print.ts";
import { openBackup } from "@/src/features/backups/restore/adapters/snapshot_source.ts";
import { startInnerHelper } from "./inner_helper.ts";

const { signal } = new AbortController();

/** The engine has a disk of 8 MiB. Names and shell lines are relative to the data's disk of 20 MiB. */
export async function replacingNode(setUp: string) {
  const root = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "replacing-" });
  const [disk, own] = [`${root}/disk`, `${root}/engine/fleet-volumes`];
  await must([
    "sh",
    "-ec",
    `cd ${root}; mkdir disk engine
    mount -t tmpfs -o size=20m none disk; mount -t tmpfs -o size=8m none engine`,
  ]);
  const sh = (line: string) => must(["sh", "-ec", `cd ${disk}; ${line}`]);
  const end = async () => void await sh(`cd ..; umount --lazy disk engine; rm -r ${root}`);
  await sh(setUp).catch((error) => end().then(() => Promise.reject(error)));
  const request = (_: string, path: string) =>
    Promise.resolve(
      Response.json(path.startsWith("/info") ? { DockerRootDir: `${root}/engine` } : []),
    );
  const boot = () => {
    const volumes = new NodeVolumes(
      { request } as unknown as EngineApi,
      `${root}/engine`,
      silentLogger,
      startInnerHelper,
    );
    const restic = (access: NonNullable<ReplaceRequest["access"]>) =>
      new Restic(access, `${root}/cache`);
    return {
      volumes,
      checkpoints: new Checkpoints(volumes),
      restic,
      openBackup: (request: ReplaceRequest, signal: AbortSignal) =>
        openBackup(restic, request, signal),
    };
  };
  let [agent, seconds] = [boot(), 0];
  const now = () => new Date(1_000 * ++seconds).toISOString();
  const from = (
    source: ReplaceRequest["source"],
    names: string[],
    version: string,
  ): ReplaceRequest => (
    {
      at: now(),
      source,
      parts: names.map((name) => ({ name: `${disk}/${name}`, ...(version && { version }) })),
    }
  );
  return {
    ...{ disk, own, sh, from, [Symbol.asyncDispose]: end },
    volumes: () => agent.volumes,
    checkpoints: () => agent.checkpoints,
    restart: () => void (agent = boot()),
    print: (...paths: string[]) => sh(printTrees(paths)),
    aside: () => listAside(own).filter(({ kind }) => kind !== "checkpoint"),
    step(step: ReplaceStep, request: ReplaceRequest) {
      // A field that the call's schema lacks never reaches a node.
      const { parts } = REPLACE_CALLS["data-replace"].args.entries.request.entries;
      const received = { ...request, parts: decode(parts, request.parts, "parts") };
      return replaceStep(agent, step, received, signal);
    },
    /** This and `checkpoint` save the data, and return the request that brings it back. */
    async repository(...names: string[]): Promise<ReplaceRequest> {
      const access = await emptyRepository(`${root}/repository`);
      const parts = names.map((name) => `${disk}/${name}`).map((name) => ({
        name,
        path: Deno.realPathSync(name),
        slots: [],
        parents: [],
      }));
      const tags = tagsOf({ access, stack: "shop" }, parts, false).map((tag) => `--tag=${tag}`);
      const { snapshot_id } = await agent.restic(access)
        .json<{ snapshot_id: string }>(["backup", ...tags, ...parts.map(({ path }) => path)], {
          signal,
        });
      return { ...from("repository", names, snapshot_id.slice(0, 8)), access };
    },
    async checkpoint(...names: string[]): Promise<ReplaceRequest> {
      const wanted = {
        stack: "shop",
        names: names.map((name) => `${disk}/${name}`),
        at: now(),
        until: "2999",
      };
      await agent.checkpoints.copy(wanted, signal);
      await agent.checkpoints.finish(wanted, signal);
      return from("checkpoint", names, wanted.at);
    },
  };
}
