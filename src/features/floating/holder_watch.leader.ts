import { sleep } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { chooseMembers } from "./core/members.ts";
import { type Floating, FLOATING_CALLS, type Member } from "./model/floating.ts";

/** After a change of an address or a node, this many rounds follow each other quickly. */
const QUICK_ROUNDS = 6;
const QUICK_MS = 1_000;
const SLOW_MS = 4_000;

type Options = Pick<Leader, "store" | "clock" | "logger" | "ask" | "perform">;

/** Chooses the members of each address, and records what they see. No move depends on this loop. */
export async function watchHolders(options: Options, signal: AbortSignal): Promise<void> {
  const { store, clock } = options;
  let quick = 0;
  let wake = () => {};
  const unsubscribe = store.onApply(() => {
    quick = QUICK_ROUNDS;
    wake();
  }, ["floating", "node"]);
  signal.addEventListener("abort", () => wake(), { once: true });
  try {
    while (!signal.aborted) {
      const isUsed = store.count("floating") > 0;
      if (isUsed) {
        await Promise.all([...store.all("floating")].map((one) => look(options, one)));
        await sleep(clock, QUICK_MS, signal);
        if (quick-- > 0) continue;
      }
      const cancel = isUsed ? clock.after(SLOW_MS, () => wake()) : undefined;
      await new Promise<void>((resolve) => wake = resolve);
      cancel?.();
    }
  } finally {
    unsubscribe();
  }
}

async function look(
  { store, ask, clock, perform, logger }: Options,
  floating: Floating,
): Promise<void> {
  const name = floating.ID;
  const members = await Promise.all(
    chooseMembers(store, floating).map(async ({ ID: NodeID, Status }): Promise<Member> => {
      if (Status.State === "down") return { NodeID };
      try {
        const { Cloud: _, ...sight } = await callNode(
          { ask, clock },
          NodeID,
          FLOATING_CALLS.floating,
          { address: name },
          {},
        );
        return { NodeID, ...sight };
      } catch {
        // A silent node counts neither as the holder nor as ready to take over.
        return { NodeID };
      }
    }),
  );
  if (isSameJson(members, floating.Members)) return;
  await perform("floating.seen", { name, members }).catch((error: unknown) =>
    logger.log("debug", "the holder of an address was not recorded", { error: messageOf(error) })
  );
}
