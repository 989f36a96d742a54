import { type Clock, sleep } from "../../base/clock.ts";
import {
  ASK_AFTER_LEADER_CHANGE_MS,
  type Now,
  type Sessions,
} from "../../core/dispatcher/sessions.ts";
import type { View } from "../../model/view.ts";
import { tunnelAddressOf } from "../../model/networks/tunnel_plan.ts";
import { type MachineProbe, probeAt, probeOf } from "../../model/networks/machine_probe.ts";
import type { Node } from "../../model/nodes/node.ts";

/** Probes a machine. True if the machine responds, even if its agent is down. */
export type MachineAnswers = (probe: MachineProbe, signal: AbortSignal) => Promise<boolean>;

/** Interval between probes of a machine whose agent has lost its session. */
const ASK_EVERY_MS = 500;

export interface LostAgentsOptions {
  readonly sessions: Sessions;
  /** If undefined, no machine is probed. */
  readonly machineAnswers: MachineAnswers | undefined;
  readonly clock: Clock;
  readonly now: () => Now;
  /**
   * Called after each probe. A probe's result can change the deadline for marking the node as down,
   * so the callback must check the deadlines again.
   */
  readonly onAnswer: () => void;
}

/** When a node has no session, finds out whether only its agent is down or the whole machine is. */
export class LostAgents {
  readonly #options: LostAgentsOptions;

  constructor(options: LostAgentsOptions) {
    this.#options = options;
  }

  /**
   * Probes one machine until its agent has reconnected or the leader stops waiting for it.
   * @param seen the address from which the node's last session came
   */
  async ask(node: Node, seen: string, signal: AbortSignal): Promise<void> {
    const { sessions, machineAnswers, clock, now, onAnswer } = this.#options;
    const nodeId = node.ID;
    const inTunnel = tunnelAddressOf(node);
    const probe = inTunnel ? probeAt(inTunnel) : probeOf(node, seen);
    if (!machineAnswers || !sessions.askMachine(nodeId, now())) return;
    for (;;) {
      const answered = await machineAnswers(probe, signal);
      signal.throwIfAborted();
      const goOn = sessions.machineSaid(nodeId, answered, now());
      onAnswer();
      if (!goOn) return;
      await sleep(clock, ASK_EVERY_MS, signal);
    }
  }

  /**
   * Probes the nodes that have not reconnected after a change of leader. One of them may be the
   * previous leader, whose whole machine may have failed.
   */
  async askMissing(view: View, signal: AbortSignal): Promise<void> {
    const { sessions, machineAnswers, clock } = this.#options;
    if (!machineAnswers) return;
    const askAfter = async (waitMs: number, isChosen: (node: Node) => boolean) => {
      await sleep(clock, waitMs, signal);
      const nodes = sessions.silent.flatMap((nodeId) => view.get("node", nodeId) ?? []);
      await Promise.all(
        nodes.filter(isChosen).map((node) =>
          node.Status.Addr && this.ask(node, node.Status.Addr, signal)
        ),
      );
    };
    // A machine that has announced its shutdown is probably off, and its apps wait for that news.
    const isShuttingDown = ({ Stopping }: Node) => Stopping === "shutdown";
    await Promise.all([
      askAfter(0, isShuttingDown),
      askAfter(ASK_AFTER_LEADER_CHANGE_MS, (node) => !isShuttingDown(node)),
    ]);
  }
}
