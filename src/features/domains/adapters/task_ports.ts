import { type EngineApi, engineGet } from "@/src/adapters/docker/engine.ts";
import { LISTEN, type Socket, tcpSockets } from "@/src/adapters/host/connections.ts";
import { FleetError } from "@/src/base/errors.ts";
import { MAX_TASK_PORTS, type TaskPorts } from "../model/proxy_calls.ts";

/** The engine's name server listens here in every container. */
const ENGINE_DNS = "127.0.0.11";
/** Runtimes with their own kernel, whose sockets this machine does not see. */
const SANDBOXES = /runsc|gvisor|kata/;

interface Container {
  readonly Image: string;
  readonly State: { readonly Pid: number };
  readonly HostConfig?: { readonly Runtime?: string };
}

/** Reads a running container's ports without connecting to them. @throws if they are unknown */
export async function readTaskPorts(
  engine: EngineApi,
  containerId: string,
  signal: AbortSignal,
): Promise<TaskPorts> {
  const inspect = <T>(path: string) => engineGet<T>(engine, `${path}/json`, signal);
  const { Image, State, HostConfig } = await inspect<Container>(`/containers/${containerId}`);
  const [{ Config }, Listening] = await Promise.all([
    inspect<{ Config?: { ExposedPorts?: object } }>(`/images/${Image}`),
    tcpSockets(State.Pid).then(listenersIn),
  ]);
  if (SANDBOXES.test(HostConfig?.Runtime ?? "") || Listening.length > MAX_TASK_PORTS) {
    throw new FleetError("unavailable", `the ports of container ${containerId} cannot be listed`);
  }
  const Exposed = Object.keys(Config?.ExposedPorts ?? {})
    .flatMap((port) => /^(\d+)(\/tcp)?$/.exec(port)?.[1] ?? []).map(Number);
  return { Exposed: Exposed.slice(0, MAX_TASK_PORTS), Listening };
}

function listenersIn(sockets: readonly Socket[]): TaskPorts["Listening"] {
  return sockets.filter(({ state }) => state === LISTEN)
    .map(({ local, port }) => ({ Address: addressOf(local), Port: port }))
    .filter(({ Address }) => Address !== ENGINE_DNS);
}

/** The kernel prints each group of four bytes in reverse. */
function addressOf(printed: string): string {
  const hex = printed.replace(/^0{16}FFFF0000/, "").replace(/(..)(..)(..)(..)/g, "$4$3$2$1");
  if (/^0+$/.test(hex)) return "";
  if (hex.length === 8) return Uint8Array.fromHex(hex).join(".");
  return new URL(`http://[${hex.match(/.{4}/g)!.join(":")}]`).hostname;
}
