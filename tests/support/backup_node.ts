/** A node with a real restic repository, for the tests of backups. */
import type { EngineApi, EngineCall } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import { silentLogger } from "@/src/base/log.ts";
import { NodeBackups } from "@/src/features/backups/node_backups.adapters.ts";
import { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { exists } from "@/src/features/volumes/disks/adapters/folders.ts";
import { quickRepository } from "./quick_repository.ts";
import { replaceStep, type Sources } from "@/src/features/volumes/request_sources.adapters.ts";
import { Checkpoints } from "@/src/features/volumes/checkpoints/adapters/checkpoints.ts";
import { openBackup } from "@/src/features/backups/restore/adapters/snapshot_source.ts";
import type { RepositoryAccess } from "@/src/features/backups/repository/model/backup_repository.ts";
import { startInnerHelper } from "./inner_helper.ts";

const PASSWORD = "a long password";

/** A fake engine with its data in `folder`, and one container that uses the volume `db_data`. */
export class OneContainer implements EngineApi {
  readonly socket = "/fake.sock";
  readonly calls: string[] = [];
  running = true;
  /** If set, the container has exited, and this returns the time of its last start. */
  lastStart: (() => string) | undefined;
  labels: Record<string, string> = {};
  /** Called with each command that runs in the container. Returns the command's exit code. */
  onExec: (command: string[]) => number = () => 0;
  onPause: () => Promise<void> = () => Promise.resolve();
  #code = 0;

  constructor(readonly folder: string) {}

  version = () => Promise.resolve("1.41");

  async request(method: string, path: string, { body }: EngineCall = {}): Promise<Response> {
    if (path.endsWith("/pause")) await this.onPause();
    return (this.#answer(method, path, body as { Cmd: string[]; Name: string }));
  }

  #answer(method: string, path: string, body: { Cmd: string[]; Name: string }): Response {
    const volume = (name: string) => ({
      Name: name,
      Driver: "local",
      Mountpoint: `${this.folder}/volumes/${name}/_data`,
    });
    this.calls.push(`${method} ${path.replace(/\?.*/, "")}`);
    if (path === "/info") return Response.json({ DockerRootDir: this.folder });
    if (path === "/volumes/create") {
      Deno.mkdirSync(volume(body.Name).Mountpoint, { recursive: true });
      return Response.json(volume(body.Name));
    }
    if (path.startsWith("/volumes?")) return Response.json({ Volumes: [volume("db_data")] });
    if (path.startsWith("/volumes/")) return Response.json(volume(path.slice(9)));
    if (path.startsWith("/containers/json")) {
      const Mounts = [{ Type: "volume", Name: "db_data" }];
      return Response.json(
        this.running
          ? [{ Id: "c1", State: "running", Names: ["/db"], Labels: this.labels, Mounts }]
          : this.lastStart && path.includes("all=1")
          ? [{ Id: "c1", State: "exited", Names: ["/db"], Labels: this.labels, Mounts }]
          : [],
      );
    }
    if (path === "/containers/c1/json" && this.lastStart) {
      return Response.json({ State: { StartedAt: this.lastStart() } });
    }
    if (path === "/containers/c1/exec") {
      this.#code = this.onExec(body.Cmd);
      return Response.json({ Id: "e1" });
    }
    if (path === "/containers/c1/json") {
      return Response.json({ Config: { Env: ["KEY=1234"] }, State: {} });
    }
    if (path === "/exec/e1/start") return new Response("\x01\0\0\0\0\0\0\x0aoops 1234\n");
    if (path === "/exec/e1/json") return Response.json({ ExitCode: this.#code });
    if (path.endsWith("pause")) return new Response(null, { status: 204 });
    throw new EngineError(404, "page not found");
  }
}

export async function emptyRepository(url: string) {
  if (!exists(url)) await quickRepository(url, PASSWORD, { forNodes: false });
  return { url, password: PASSWORD, env: {} };
}

export async function withBackups(
  test: (world: {
    engine: OneContainer;
    volumes: NodeVolumes;
    backups: NodeBackups;
    backup: Parameters<NodeBackups["save"]>[0];
    data: string;
    folder: string;
  }) => Promise<void>,
): Promise<void> {
  // /tmp can be a tmpfs, where writes to a memory-mapped file never change the file's time.
  const folder = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "fleet-restic-" });
  try {
    const engine = new OneContainer(folder);
    const data = `${folder}/volumes/db_data/_data`;
    await Deno.mkdir(data, { recursive: true });
    const volumes = new NodeVolumes(engine, folder, silentLogger, startInnerHelper);
    const backups = new NodeBackups(engine, volumes, folder);
    const access = await emptyRepository(`${folder}/repository`);
    const backup = { access, name: "db_data", labels: { services: {} } };
    await backups.start();
    await test({ engine, volumes, backups, backup, data, folder });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

let restores = 0;

/** Replaces the data of volumes and folders with that of a snapshot, as a leader's restore does. */
export function restoreSnapshot(
  { volumes, backups }: { readonly volumes: NodeVolumes; readonly backups: NodeBackups },
  { access, names, snapshot }: { access: RepositoryAccess; names: string[]; snapshot: string },
): Promise<unknown> {
  const sources: Sources = {
    volumes,
    checkpoints: new Checkpoints(volumes),
    openBackup: (request, signal) => openBackup(backups.restic.bind(backups), request, signal),
  };
  const at = new Date(Date.now() + ++restores).toISOString();
  const parts = names.map((name) => ({ name, version: snapshot }));
  const request = { at, source: "repository", access, parts } as const;
  return replaceStep(sources, "replace", request, new AbortController().signal);
}
