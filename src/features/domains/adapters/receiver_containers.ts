/** Runs the node's receiver, an HAProxy from the proxy's image. */
import { createHash } from "node:crypto";
import { pause } from "@/src/base/abortable.ts";
import { FleetError } from "@/src/base/errors.ts";
import { Semaphore } from "@/src/base/semaphore.ts";
import { listContainers } from "@/src/adapters/docker/container_lists.ts";
import { type EngineApi, engineCall, tolerateGone } from "@/src/adapters/docker/engine.ts";
import { LABEL, NO_UPDATES } from "@/src/adapters/docker/labels.ts";
import { nameOf } from "@/src/adapters/docker/strays.ts";
import { namesIn, removeTree } from "@/src/adapters/docker/task_files.ts";
import { exists } from "@/src/adapters/host/maybe_file.ts";
import { PROXY_FOLDER } from "@/src/model/domains/proxy_folder.ts";
import { proxySpec } from "../core/domains.ts";
import { receiverConfig, SHOW_TASKS, taskCommands, TASKS_FILE } from "../core/receiver_config.ts";
import type { ReceiverState } from "../core/state.ts";
import { reasonIn } from "./haproxy.ts";
import { reload, runningStructure, writeIfNew, writeKeys } from "./haproxy_folder.ts";
import { ask } from "./runtime_socket.ts";

const NAME_PREFIX = "fleet-receiver-";
const START_TIMEOUT_MS = 15_000;
const START_POLL_MS = 100;
/** A replaced receiver serves its open connections for this long. */
const STOP_SECONDS = 10;
/** HAProxy reads at most 16 KiB of commands at once. */
const MAX_COMMANDS = 100;

interface Options {
  readonly engine: EngineApi;
  readonly nodeId: string;
  /** Has a folder for each container, with the container's name. */
  readonly folder: string;
  readonly ensureInMemory: () => Promise<void>;
  /** Returns the image's name on this node. */
  readonly fetchImage: (
    image: string,
    auth: string | undefined,
    signal: AbortSignal,
  ) => Promise<string>;
}

const hashOf = (...parts: string[]): string =>
  createHash("sha256").update(parts.join("\n")).digest("hex").slice(0, 8);

/**
 * A receiver with another image is another container. It starts beside the old one, and they share
 * the port until the old one stops.
 */
export class ReceiverContainers {
  readonly #options: Options;
  readonly #writing = new Semaphore(1);
  /** The name of the node's only receiver, or empty if it has none. Undefined if that is unknown. */
  #only: string | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Gives every receiver of this node the state. */
  configure(state: () => ReceiverState | undefined, signal: AbortSignal): Promise<void> {
    return this.#writing.run(async () => {
      for (const name of await namesIn(this.#options.folder)) {
        const newest = state();
        if (newest) await this.#configure(name, newest, signal);
      }
    });
  }

  /** Asks the engine only if the receiver does not answer. @throws Error with the reason */
  async ensure(state: () => ReceiverState | undefined, signal: AbortSignal): Promise<void> {
    const wanted = state();
    if (!wanted) return await this.#removeOthers("", signal);
    const { nodeId, folder, ensureInMemory } = this.#options;
    const name = NAME_PREFIX + hashOf(nodeId, folder, wanted.image);
    if (!await this.#answers(name)) {
      this.#only = undefined;
      await ensureInMemory();
      await Deno.mkdir(`${folder}/${name}`, { recursive: true, mode: 0o700 });
      await this.configure(state, signal);
      await this.#start(name, wanted, signal);
      await this.configure(state, signal);
    }
    await this.#removeOthers(name, signal);
  }

  async #answers(name: string): Promise<boolean> {
    const folder = `${this.#options.folder}/${name}`;
    return exists(folder) && await runningStructure(folder) !== undefined;
  }

  async #configure(name: string, state: ReceiverState, signal: AbortSignal): Promise<void> {
    const { gateway, keys, tasks } = state;
    const folder = `${this.#options.folder}/${name}`;
    const structure = hashOf(receiverConfig({ name, gateway, structure: "" }), keys.trusted);
    await writeKeys(folder, keys);
    await writeIfNew(`${folder}/${TASKS_FILE}`, tasks.map((one) => `${one}\n`).join(""));
    await writeIfNew(`${folder}/haproxy.cfg`, receiverConfig({ name, gateway, structure }));
    const runs = await runningStructure(folder);
    if (runs === undefined) return;
    if (runs !== structure && !await reload(folder, structure, signal)) {
      throw new FleetError("timeout", `it keeps its old configuration: see docker logs ${name}`);
    }
    const commands = taskCommands(tasks, await ask(folder, SHOW_TASKS));
    while (commands.length > 0) await ask(folder, commands.splice(0, MAX_COMMANDS).join(";"));
  }

  async #start(name: string, { image, auth }: ReceiverState, signal: AbortSignal): Promise<void> {
    const { engine, fetchImage } = this.#options;
    if (!(await this.#names(signal)).includes(name)) {
      const body = this.#request(name, await fetchImage(image, auth, signal));
      await engineCall(engine, "POST", `/containers/create?name=${name}`, { body, signal });
    }
    await engineCall(engine, "POST", `/containers/${name}/start`, { signal });
    for (let left = START_TIMEOUT_MS; left > 0; left -= START_POLL_MS) {
      if (await this.#answers(name)) return;
      await pause(START_POLL_MS, signal);
      signal.throwIfAborted();
    }
    const reason = await this.#lastAlert(name, signal);
    // The next try gets a new container, and whatever image the name has by then.
    await this.#remove(name, signal);
    throw new FleetError("unavailable", reason);
  }

  #request(name: string, image: string): unknown {
    const { nodeId, folder } = this.#options;
    const { Command, Args, User, StopSignal } = proxySpec("").TaskTemplate!.ContainerSpec!;
    return {
      Image: image,
      Entrypoint: Command,
      Cmd: Args,
      User,
      StopSignal,
      // The log is then plain text.
      Tty: true,
      Labels: { ...NO_UPDATES, [LABEL.owner]: nodeId },
      HostConfig: {
        NetworkMode: "host",
        UsernsMode: "host",
        SecurityOpt: ["label=disable", "no-new-privileges"],
        CapDrop: ["ALL"],
        CapAdd: ["NET_BIND_SERVICE", "SETUID", "SETGID", "KILL"],
        Mounts: [{ Type: "bind", Source: `${folder}/${name}`, Target: PROXY_FOLDER }],
        RestartPolicy: { Name: "unless-stopped" },
        LogConfig: { Type: "json-file", Config: { "max-size": "1m" } },
      },
    };
  }

  async #lastAlert(name: string, signal: AbortSignal): Promise<string> {
    const path = `/containers/${name}/logs?stdout=1&tail=20`;
    const log = await (await this.#options.engine.request("GET", path, { signal })).text();
    return log.includes("[ALERT]") ? reasonIn(log) : "its HAProxy does not answer";
  }

  async #names(signal: AbortSignal): Promise<string[]> {
    const { engine, nodeId } = this.#options;
    const filters = { name: [NAME_PREFIX], label: [`${LABEL.owner}=${nodeId}`] };
    const found = await listContainers(engine, { all: true, filters }, signal);
    // A task's container can have such a name too.
    return found.filter(({ Labels }) => !Labels?.[LABEL.taskId]).map(nameOf);
  }

  async #removeOthers(kept: string, signal: AbortSignal): Promise<void> {
    if (this.#only === kept) return;
    const names = new Set([...await this.#names(signal), ...await namesIn(this.#options.folder)]);
    for (const name of names) if (name !== kept) await this.#remove(name, signal);
    this.#only = kept;
  }

  async #remove(name: string, signal: AbortSignal): Promise<void> {
    const { engine, folder } = this.#options;
    const path = `/containers/${name}`;
    await tolerateGone(engineCall(engine, "POST", `${path}/stop?t=${STOP_SECONDS}`, { signal }));
    await tolerateGone(engineCall(engine, "DELETE", `${path}?force=true&v=true`, { signal }));
    await this.#writing.run(() => removeTree(`${folder}/${name}`));
  }
}
