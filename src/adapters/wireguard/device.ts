import { FleetError } from "../../base/errors.ts";
import { requireProgram } from "../../base/installed.ts";
import type { DeviceSpec, ProbeSocket, TunnelDevice } from "../../model/networks/tunnel_device.ts";
import { linkAddress, parsePeers } from "../../core/network/tunnel/peers.ts";
import { TUNNEL_TABLE, tunnelRules } from "../../core/network/tunnel/rules.ts";
import { TUNNEL_DEVICE as DEVICE } from "../../model/networks/tunnel.ts";
import { exists, textOrEmpty } from "../host/maybe_file.ts";
import { mustRun, runTool } from "../network/run_tool.ts";
import { ensureOpenings, removeOpenings } from "./firewall.ts";
import { PROBE_PORT } from "../../core/network/tunnel/probe.ts";

/** Enough for an answer about every node. */
const MAX_PROBE_BYTES = 20_000;
const KNOCK_MS = 2_000;
const INNER_DEVICE = /^(lo$|docker|br-[\da-f]{12}|veth|flx?-|cni|virbr)/;

const FOLDER = `/sys/class/net/${DEVICE}`;
const REMOVE_MS = 30_000;

/** WireGuard on this machine: the kernel's, or else `wireguard-go`. `wg` configures both. */
export const wireguard: TunnelDevice = {
  async createKeys(signal) {
    const privateKey = (await mustRun(["wg", "genkey"], signal)).trim();
    return { privateKey, publicKey: (await mustRun(["wg", "pubkey"], signal, privateKey)).trim() };
  },
  async ensure(spec, signal) {
    await ensureRules(spec.subnet, signal);
    await ensureOpenings(spec.tcpPorts, signal);
    if (!await exists(FOLDER)) await create(signal);
    await ensureSettings(spec, signal);
    return await exists(`${FOLDER}/tun_flags`) ? "wireguard-go" : "kernel";
  },
  async remove() {
    const signal = AbortSignal.timeout(REMOVE_MS);
    // wireguard-go ends with its device.
    await runTool(["ip", "link", "del", DEVICE], signal);
    await runTool(["nft", "delete", "table", "ip", TUNNEL_TABLE], signal);
    await removeOpenings(signal);
  },
  peers: async (signal) => parsePeers(await mustRun(["wg", "show", DEVICE, "dump"], signal)),
  setPeers: async (args, signal) => void await mustRun(["wg", "set", DEVICE, ...args], signal),
  async resolve(host) {
    const { lookup } = await import("node:dns/promises");
    return await lookup(host).then(({ address }) => address, () => undefined);
  },
  listen,
  knock,
  machine,
};

async function create(signal: AbortSignal): Promise<void> {
  if ((await runTool(["ip", "link", "add", DEVICE, "type", "wireguard"], signal)).success) return;
  requireProgram("wireguard-go");
  // In the agent's own unit, each restart of the agent would end the tunnel.
  const apart = await exists("/run/systemd/system")
    ? ["systemd-run", "--scope", "--quiet", "--collect"]
    : [];
  // With a log level, the daemon would keep this process's pipes open.
  await mustRun(
    [...apart, "env", "-u", "LOG_LEVEL", "setsid", "-w", "wireguard-go", DEVICE],
    signal,
  );
}

async function ensureSettings(spec: DeviceSpec, signal: AbortSignal): Promise<void> {
  // This comes first, because a new wireguard-go sets its own MTU at any time before it answers.
  const [, key, port] = (await mustRun(["wg", "show", DEVICE, "dump"], signal)).split("\t");
  const isUp = (Number(textOrEmpty(`${FOLDER}/flags`)) & 1) === 1;
  if (!isUp || Number(textOrEmpty(`${FOLDER}/mtu`)) !== spec.mtu) {
    await mustRun(["ip", "link", "set", DEVICE, "mtu", `${spec.mtu}`, "up"], signal);
  }
  if (key !== spec.publicKey) {
    await mustRun(["wg", "set", DEVICE, "private-key", "/proc/self/fd/0"], signal, spec.privateKey);
  }
  if (Number(port) !== spec.port) {
    const { success, stderr } = await runTool(
      ["wg", "set", DEVICE, "listen-port", `${spec.port}`],
      signal,
    );
    if (!success) {
      throw new FleetError(
        "conflict",
        `WireGuard cannot listen at UDP port ${spec.port} (${stderr.trim()}): stop the program that has it`,
      );
    }
  }
  const wanted = [spec.addr, linkAddress(spec.addr)];
  const had = Deno.networkInterfaces().filter(({ name, family }) =>
    name === DEVICE && family === "IPv4"
  );
  if (had.map(({ address }) => address).join() === wanted.join()) return;
  await mustRun(["ip", "-4", "addr", "flush", "dev", DEVICE], signal);
  for (const address of wanted) {
    await mustRun(["ip", "addr", "add", `${address}/24`, "dev", DEVICE], signal);
  }
}

async function ensureRules(subnet: string, signal: AbortSignal): Promise<void> {
  const listed = await runTool(["nft", "list", "table", "ip", TUNNEL_TABLE], signal);
  if (!listed.stdout.includes(subnet)) {
    await mustRun(["nft", "-f", "-"], signal, tunnelRules(subnet));
  }
}

function listen(
  hostname: string,
  receive: (from: string, text: string) => void,
): ProbeSocket {
  const socket = Deno.listenDatagram({ transport: "udp", hostname, port: PROBE_PORT });
  const encoder = new TextEncoder();
  const decoder = new TextDecoder();
  const buffer = new Uint8Array(MAX_PROBE_BYTES);
  const read = async () => {
    for (;;) {
      const [bytes, from] = await socket.receive(buffer);
      const { hostname, port } = from as Deno.NetAddr;
      // Any user of a node can send from another port.
      if (port === PROBE_PORT) receive(hostname, decoder.decode(bytes));
    }
  };
  // Reading ends with an error when the socket is closed.
  read().catch(() => {});
  return {
    send(hostname, text) {
      socket.send(encoder.encode(text), { transport: "udp", hostname, port: PROBE_PORT }).catch(
        () => {},
      );
    },
    close: () => socket.close(),
  };
}

/** Connects to a closed TCP port. The refusal proves the path, and needs no agent there. */
async function knock(hostname: string): Promise<boolean> {
  try {
    (await Deno.connect({ hostname, port: PROBE_PORT, signal: AbortSignal.timeout(KNOCK_MS) }))
      .close();
    return true;
  } catch (error) {
    return error instanceof Deno.errors.ConnectionRefused;
  }
}

function machine(own: string): ReturnType<TunnelDevice["machine"]> {
  const outer = Deno.networkInterfaces().filter(({ name, address }) =>
    !INNER_DEVICE.test(name) && !/^(fe80:|169\.254\.)/.test(address)
  );
  // Only the first address of each device and family counts: later ones float or are temporary.
  const lasting = outer.filter((one) =>
    one.address === own ||
    one === outer.find(({ name, family }) => name === one.name && family === one.family)
  );
  const device = (lasting.find(({ address }) => address === own) ?? lasting[0])?.name;
  return {
    cidrs: lasting.map(({ cidr }) => cidr),
    mtu: Number(textOrEmpty(`/sys/class/net/${device}/mtu`)) || 1500,
  };
}
