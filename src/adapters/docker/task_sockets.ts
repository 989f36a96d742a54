import { close, type Duplex } from "../../base/duplex.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { Semaphore } from "../../base/semaphore.ts";
import {
  getsAgentSocket,
  isDockerSocket,
  socketView,
} from "../../model/containers/bind_settings.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { MountedFile } from "./container_request.ts";
import { mountTool, namesIn, removeTree, type TaskMounts } from "./task_files.ts";
import { accepted } from "../host/accepted.ts";

/** The task behind a connection. */
export interface SocketClient {
  readonly service: string;
  readonly view: string;
}

interface Options {
  readonly folder: string;
  /** The tasks' sockets get the owner and the mode of this file. */
  readonly engineSocket: string;
  readonly serve: (connection: Duplex, client: SocketClient) => Promise<void>;
  readonly logger: Logger;
}

/**
 * Gives each task that mounts `docker.sock` a socket of the agent instead. A container keeps the
 * file that it has mounted, and nobody can listen on that file again. So a restarted agent mounts a
 * new socket over the file, and the kernel propagates this mount into the container.
 */
export class TaskSockets implements TaskMounts {
  readonly #options: Options;
  readonly #listeners = new Map<string, Deno.Listener>();
  readonly #sharing = new Semaphore(1);

  constructor(options: Options) {
    this.#options = options;
  }

  isFor(task: Task): boolean {
    return getsAgentSocket(task.Spec.ContainerSpec);
  }

  async prepare({ ID, Spec, ServiceAnnotations }: Task): Promise<MountedFile[]> {
    const folder = `${this.#options.folder}/${ID}`;
    const client = {
      service: ServiceAnnotations?.Name ?? ID,
      view: socketView(Spec.ContainerSpec),
    };
    await this.remove(ID);
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
    await this.#sharing.run(async () =>
      await ensureShared(await Deno.realPath(this.#options.folder))
    );
    await Deno.writeTextFile(`${folder}/client`, JSON.stringify(client));
    await this.#listen(ID, `${folder}/sock`, client);
    return Spec.ContainerSpec!.Mounts!.filter(isDockerSocket).map(({ Target = "", ReadOnly }) => (
      { source: `${folder}/sock`, target: Target, isWritable: !ReadOnly, isSocket: true }
    ));
  }

  /** Serves the tasks that an earlier agent has started. */
  async resume(): Promise<void> {
    for (const id of await this.taskIds()) {
      const folder = `${this.#options.folder}/${id}`;
      let service = `task ${id}`;
      try {
        const client = JSON.parse(await Deno.readTextFile(`${folder}/client`)) as SocketClient;
        service = client.service;
        await mountTool("umount", ["-l", `${folder}/sock`]);
        await removeTree(`${folder}/next`);
        await this.#listen(id, `${folder}/next`, client);
        await mount("--bind", `${folder}/next`, `${folder}/sock`);
      } catch (error) {
        this.#options.logger.faults?.note("socket-lost", service);
        const fields = { task: id, error: messageOf(error) };
        this.#options.logger.log(
          "warn",
          "a task has lost docker.sock: restart its service",
          fields,
        );
      }
    }
  }

  async #listen(id: string, path: string, client: SocketClient): Promise<void> {
    const { engineSocket, serve } = this.#options;
    const { uid, gid, mode } = await Deno.stat(engineSocket);
    // A closed listener deletes the name under which it was created, and `path` must stay.
    const listener = Deno.listen({ transport: "unix", path: `${path}~` });
    this.#listeners.set(id, listener);
    await Deno.rename(`${path}~`, path);
    await Deno.chown(path, uid, gid);
    await Deno.chmod(path, mode! & 0o777);
    void (async () => {
      for await (const connection of accepted(listener)) {
        serve(connection, client).catch(() => close(connection));
      }
    })().catch(() => {});
  }

  taskIds(): Promise<string[]> {
    return namesIn(this.#options.folder);
  }

  async remove(taskId: string): Promise<void> {
    const folder = `${this.#options.folder}/${taskId}`;
    this.#listeners.get(taskId)?.close();
    this.#listeners.delete(taskId);
    if ((await namesIn(folder)).includes("next")) {
      await mountTool("umount", ["-l", `${folder}/sock`]);
    }
    await removeTree(folder);
  }

  /** Stops listening, and leaves the files for {@link resume}. */
  close(): void {
    for (const listener of this.#listeners.values()) listener.close();
    this.#listeners.clear();
  }
}

/** Makes mounts inside the folder propagate. Under systemd they do already. */
async function ensureShared(folder: string): Promise<void> {
  const line = (await Deno.readTextFile("/proc/self/mountinfo")).split("\n")
    .findLast((line) => `${folder}/`.startsWith(`${line.split(" ")[4]}/`.replace("//", "/")));
  if (!line?.includes(" shared:")) await mount("--bind", "--make-shared", folder, folder);
}

async function mount(...args: string[]): Promise<void> {
  const failure = await mountTool("mount", args);
  if (failure === undefined) return;
  throw new FleetError(
    "unavailable",
    `the agent cannot serve docker.sock (${failure}): the container label fleet.socket=engine mounts the engine's socket`,
  );
}
