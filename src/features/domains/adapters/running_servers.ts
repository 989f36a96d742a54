import { FleetError, withCause } from "@/src/base/errors.ts";
import { Semaphore } from "@/src/base/semaphore.ts";
import type { Backend } from "../core/haproxy_config.ts";
import { serverCommands, structureIn } from "../core/running.ts";
import { ask } from "./runtime_socket.ts";

/** Maximum number of commands per message, because HAProxy reads at most 16 KiB at once. */
const MAX_COMMANDS = 50;

/**
 * Changes the servers of running proxies, one call at a time. At most two calls wait: one from each
 * loop of `WebProxy`.
 */
export class RunningServers {
  readonly #changing = new Semaphore(1);
  #last: { folder: string; structure: string | undefined; backends: Backends } | undefined;

  /** Gives the proxy in `folder` the servers of `backends`. Returns why it refused one. */
  set(folder: string, backends: Backends): Promise<FleetError | undefined> {
    return this.#changing.run(async () => {
      const shown = await ask(folder, "show servers state");
      this.#last = { folder, backends, structure: structureIn(await ask(folder, "show info")) };
      return await send(folder, serverCommands(backends(), shown));
    });
  }

  /** Repeats the last {@link set}, unless that proxy has loaded other backends since then. */
  refresh(): Promise<void> {
    return this.#changing.run(async () => {
      if (!this.#last) return;
      const { folder, structure, backends } = this.#last;
      // One connection, so that the same process gives both answers.
      const said = await ask(folder, "show servers state;show info");
      if (structureIn(said) === structure) await send(folder, serverCommands(backends(), said));
    });
  }
}

/** Returns the backends with their newest servers. */
type Backends = () => readonly Backend[];

async function send(folder: string, commands: readonly string[]): Promise<FleetError | undefined> {
  let refusal: FleetError | undefined;
  for (let i = 0; i < commands.length; i += MAX_COMMANDS) {
    const said = await ask(folder, commands.slice(i, i + MAX_COMMANDS).join(";"));
    refusal ??= serverRefusal(said);
  }
  return refusal;
}

/** After a failed `add server`, the next command finds no server. The line before has the reason. */
function serverRefusal(said: string): FleetError | undefined {
  const [, reason] = /^(.+)\n+No such server/m.exec(said) ?? [];
  return reason
    ? new FleetError("unavailable", withCause("the proxy did not take a task", reason))
    : undefined;
}
