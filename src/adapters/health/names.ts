import { networkInterfaces } from "node:os";
// @ts-types="../dns/dns_packet.d.ts"
import packet from "dns-packet";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import { runTool } from "../network/run_tool.ts";

/** How many containers are looked at. One that gets an answer is enough. */
const MAX_CONTAINERS = 8;
const RUNNING = encodeURIComponent(JSON.stringify({ status: ["running"] }));
/**
 * Sends the query on standard input to the name server `$1`, up to twice. Prints nothing if the
 * query cannot be sent. bash can do this without a further package.
 */
const ASK = `query=$(cat)
for try in 1 2; do
  exec 3<>"/dev/udp/$1/53" || exit
  env printf "$query" >&3
  if read -r -t 1 -n 1 <&3; then echo answered; exit; fi
done
echo silent`;

interface Inspected {
  readonly State?: { readonly Pid?: number };
  readonly HostConfig?: { readonly Dns?: readonly string[] | null };
}

/**
 * Whether this machine drops the queries of its containers to the agent's name server. The queries
 * come from inside running containers, so that they meet every firewall that real ones meet. The
 * result is false if it cannot be found out.
 */
export async function areNamesBlocked(engine: EngineApi, signal: AbortSignal): Promise<boolean> {
  if (gateways().size === 0) return false;
  const inspect = (id: string) => engineGet<Inspected>(engine, `/containers/${id}/json`, signal);
  const ask = async (id: string): Promise<boolean | undefined> => {
    const { State, HostConfig } = await inspect(id);
    const server = HostConfig?.Dns?.find((address) => gateways().has(address));
    if (!State?.Pid || server === undefined) return undefined;
    const inside = ["nsenter", "-t", String(State.Pid), "-n"];
    const { stdout } = await runTool(
      [...inside, "bash", "-c", ASK, "-", server],
      signal,
      query(server),
    );
    if (stdout === "answered\n") return true;
    // A container that ends meanwhile loses its network.
    const isSame = (await inspect(id)).State?.Pid === State.Pid;
    return stdout === "silent\n" && isSame ? false : undefined;
  };
  const path = `/containers/json?limit=${MAX_CONTAINERS}&filters=${RUNNING}`;
  const running = await engineGet<{ Id: string }[]>(engine, path, signal)
    .catch(() => []);
  const results = await Promise.all(running.map(({ Id }) => ask(Id).catch(() => undefined)));
  return results.includes(false) && !results.includes(true);
}

/** The addresses of fleet's bridges, at which the name server listens. */
function gateways(): Set<string> {
  return new Set(
    Object.entries(networkInterfaces()).filter(([name]) => name.startsWith("fl-"))
      .flatMap(([, addresses]) => addresses?.map(({ address }) => address) ?? []),
  );
}

/** A query that the server answers without an upstream server, in the escapes of printf. */
function query(server: string): string {
  const name = `${server.split(".").reverse().join(".")}.in-addr.arpa`;
  const questions = [{ type: "PTR", name, class: "IN" }];
  const bytes = packet.encode({ type: "query", id: 0x0101, questions });
  return [...bytes].map((byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}
