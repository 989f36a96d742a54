import { engineCall } from "@/src/adapters/docker/engine.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { sleep } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { type NodeCalls, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import type { Host } from "@/src/features/node_part.ts";
import { LanCard } from "./lan_card.adapters.ts";
import { FLOATING_CALLS, type Sight } from "./model/floating.ts";
import { NodeAddresses } from "./node_addresses.node.ts";
import { takesTraffic } from "@/src/model/tasks/task_restarts.ts";

const ENGINE_TIMEOUT_MS = 5_000;
const CHECK_PROBES = 4;
const CHECK_PAUSE_MS = 250;

export function openAddresses({ engine, logger, tasks }: Host): NodeAddresses {
  const running = (id: string) =>
    tasks()?.worker.tasks().filter(({ task, status }) =>
      task.ServiceID === id && takesTraffic(status) && !tasks()?.waitingTasks().has(task.ID)
    ) ?? [];
  return new NodeAddresses({
    clock: realClock,
    logger,
    open: (address) => new LanCard(address),
    contact: () => tasks()?.contact() ?? "none",
    runs: (id) => running(id).length > 0,
    serves: (id) => running(id).some(({ task }) => task.DesiredState === "running"),
    engineAnswers: () =>
      engineCall(engine, "GET", "/_ping", { signal: AbortSignal.timeout(ENGINE_TIMEOUT_MS) })
        .then(() => true, () => false),
  });
}

export const addressCalls = (own: NodeAddresses): NodeCalls =>
  serveCalls(FLOATING_CALLS, {
    "floating": ({ address }) => own.sight(address),
    "floating-check": ({ address }, { signal }) => check(address, signal),
  });

/** Whether this node could hold a new address, and whether a device has it already. */
async function check(address: string, signal: AbortSignal): Promise<Sight> {
  let card: LanCard | undefined;
  try {
    card = new LanCard(address);
    for (let i = 0; i < CHECK_PROBES; i++) {
      card.probe();
      await sleep(realClock, CHECK_PAUSE_MS, signal);
    }
    const Cloud = card.cloud();
    const Stranger = card.receive().find(({ kind }) => kind !== "probe")?.mac;
    return { ...(Cloud ? { Cloud } : {}), ...(Stranger ? { Stranger } : {}) };
  } catch (error) {
    return { Problem: messageOf(error) };
  } finally {
    card?.close();
  }
}
