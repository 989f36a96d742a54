/** Keeps the doctor from waiting for a frozen engine or agent, and tells the two apart. */
import { ENGINE_GONE } from "@/src/base/fault_kinds.ts";
import type { ApiInfo } from "@/src/client/api_types.ts";
import { callMachine } from "@/src/client/call_machine.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { frozenEngine } from "@/src/features/checkups/model/node_checks.ts";
import type { ProblemList } from "@/src/model/problem.ts";
import { type Finding, findingOf, trouble } from "./findings.ts";

/** If `/info` takes longer, the agent is asked about its engine. */
const SUSPECT_MS = 2_000;
/** A working agent gives one of the two answers within this time. */
const GIVE_UP_MS = 45_000;

/** The answer to `/info`, which the agent gets from its engine, or the reason why there is none. */
export async function infoUnlessFrozen(client: ApiClient): Promise<ApiInfo | Finding> {
  const done = new AbortController();
  const { signal } = done;
  const { promise: cause, resolve } = Promise.withResolvers<Finding>();
  const askAgent = async (): Promise<void> => {
    const { Engine } = await callMachine(client, undefined, MACHINE_CALLS.health, {}, signal);
    if (Engine.Frozen) resolve(findingOf(frozenEngine("this node", Engine.Frozen)));
  };
  const silent = trouble(
    "this node",
    `its agent takes requests, but has answered none within ${GIVE_UP_MS / 1000} s`,
    "systemctl restart fleet; its log: journalctl -u fleet",
  );
  const timers = [
    setTimeout(() => askAgent().catch(() => {}), SUSPECT_MS),
    setTimeout(() => resolve(silent), GIVE_UP_MS),
  ];
  try {
    return await Promise.race([client.get<ApiInfo>("/info", { signal }), cause]);
  } finally {
    timers.forEach(clearTimeout);
    done.abort();
  }
}

/** The names of the nodes that are silent because of their engines. Waiting for them is no use. */
export async function frozenNodes(client: ApiClient): Promise<string[]> {
  const list = await client.get<ProblemList>("/fleet/problems").catch(() => undefined);
  return (list?.Problems ?? []).filter(({ Kind }) => ENGINE_GONE.some((gone) => gone === Kind))
    .map(({ Subject }) => Subject);
}
