import { sleep } from "../../base/clock.ts";
import type { SharedNetwork } from "../../core/network/peers/shared_networks.ts";
import type { NetworkPath, OverlayPath } from "../../model/networks/overlay_path.ts";
import { realClock } from "../host/real_clock.ts";
import { answers } from "../network/answers.ts";
import { knock } from "../network/kernel_probes.ts";
import { PingSocket, SMALL_PING } from "../network/ping_socket.ts";
import { runTool } from "../network/run_tool.ts";

/** The wait after each attempt. On a narrow path, the first two only teach both kernels its MTU. */
const WAITS_MS = [20, 50, 100, 200, 400, 700];
/** How many sizes are tried at once. Three rounds then find any MTU up to 32,768. */
const SIZES = 32;

/** Sends small packets, full-size packets and name queries to a peer, as containers' frames travel. */
export async function testOverlayPath(
  shared: readonly SharedNetwork[],
  signal: AbortSignal,
): Promise<OverlayPath> {
  if (!shared[0]) return { Networks: [] };
  const Networks = await Promise.all(shared.map((one) => testNetwork(one, signal)));
  const To = shared[0].peer.addr;
  const { success, stdout } = await runTool(["ip", "-j", "route", "get", To], signal);
  const [route] = (success ? JSON.parse(stdout) : []) as { dev: string; gateway?: string }[];
  const via = route?.gateway ? { Gateway: route.gateway } : {};
  return { Networks, Route: { To, ...(route ? { Device: route.dev } : {}), ...via } };
}

async function testNetwork(
  { network, peer, overhead }: SharedNetwork,
  signal: AbortSignal,
): Promise<NetworkPath> {
  // A busy agent answers later than its kernel, so it gets a second chance.
  const resolves = () => answers(network.gateway, peer.gateway, signal);
  const [Largest, isPrompt] = await Promise.all([
    largestPing(peer.gateway, network.mtu, signal),
    resolves(),
  ]);
  const Answers = Largest > 0 || isPrompt || await knock(peer.gateway);
  return {
    Name: network.name,
    Encrypted: network.encryption !== undefined,
    ...(peer.isCut ? { IsCut: true } : {}),
    Mtu: network.mtu,
    Overhead: overhead,
    Answers,
    Largest,
    Names: isPrompt || (Answers && await resolves()),
  };
}

async function largestPing(address: string, mtu: number, signal: AbortSignal): Promise<number> {
  const socket = PingSocket.open();
  if (!socket) return 0;
  let largest = 0;
  try {
    for (let most = mtu; largest < most;) {
      const step = Math.ceil((most - largest) / SIZES);
      for (const ms of WAITS_MS) {
        for (let size = most; size > Math.max(largest, SMALL_PING); size -= step) {
          socket.send(address, size);
        }
        await sleep(realClock, ms, signal);
        largest = Math.max(largest, socket.replies().get(address) ?? 0);
        if (largest >= most) break;
      }
      if (largest === 0) break;
      most = Math.min(most, largest + step - 1);
    }
    return largest;
  } finally {
    socket.close();
  }
}
