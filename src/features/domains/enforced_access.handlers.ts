/**
 * Holds back the answer to a request that restricts domains, until the proxies enforce that. Every
 * client then gets the wait: the command line, the dashboard, Git and Docker's own client.
 */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import type { AccessWatch, Unconfirmed } from "@/src/api/proxy_feature.ts";
import { pause } from "@/src/base/abortable.ts";
import { FleetError } from "@/src/base/errors.ts";
import { defined } from "@/src/base/records.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { outdatedServices, proxyNodes, restrictions } from "./core/access_marks.ts";
import { PROXY_CALLS } from "./model/proxy_calls.ts";

/** Longer than a reload may take, and than the managers need to notice a dead node. */
const LIMIT_MS = 30_000;
const POLL_MS = 100;
const MAX_ASKED = 16;
const MAX_NAMED = 5;

const CALL = PROXY_CALLS["proxy-access"];

export async function watchAccess(
  backend: Backend,
  serviceNames: readonly string[],
  signal: AbortSignal,
): Promise<AccessWatch> {
  const readRules = async () =>
    (await backend.read((view) => restrictions(view, serviceNames), signal)).value;
  const before = await readRules();
  const confirm = async (scope: "changed" | "all"): Promise<Unconfirmed> => {
    const after = await readRules();
    const restricted = [...after.keys()];
    const changed = restricted.filter((name) => after.get(name) !== before.get(name));
    const failure = await untilEnforced(backend, scope === "all" ? restricted : changed, {
      signal,
    });
    return defined({ failure, warning: await unaskedWarning(backend, changed, signal) });
  };
  return { confirmChanged: () => confirm("changed"), confirmAll: () => confirm("all") };
}

/**
 * For routes whose answer has no body.
 * @throws FleetError conflict, although the change is stored
 */
export async function checkConfirmed(access: AccessWatch): Promise<void> {
  const { failure } = await access.confirmChanged();
  if (failure) throw new FleetError("conflict", `the change is saved, but ${failure}`);
}

/** Returns a sentence about the nodes that have not confirmed within the limit, if there are any. */
export async function untilEnforced(
  backend: Backend,
  serviceNames: readonly string[],
  { signal, limitMs = LIMIT_MS }: { readonly signal: AbortSignal; readonly limitMs?: number },
): Promise<string | undefined> {
  if (serviceNames.length === 0) return undefined;
  const untilMs = Date.now() + limitMs;
  const confirmed = new Set<string>();
  const readOpen = async () => {
    const { value: nodes } = await backend.read(proxyNodes, signal);
    return nodes.filter((node) => takesWork(node) && !confirmed.has(node.ID));
  };
  while (true) {
    await runPool(await readOpen(), { limit: MAX_ASKED, signal }, async ({ ID }) => {
      if (await enforces(backend, ID, serviceNames, signal)) confirmed.add(ID);
    });
    const open = await readOpen();
    if (open.length === 0) return undefined;
    if (Date.now() >= untilMs) {
      const nodes = listText(open.map(nodeName));
      return `the proxy on ${nodes} has not confirmed ${
        rulesText(serviceNames)
      }, and may still admit other visitors: see "fleet doctor"`;
    }
    await pause(POLL_MS, signal);
    signal.throwIfAborted();
  }
}

async function enforces(
  backend: Backend,
  nodeId: string,
  serviceNames: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const marks = await callNode(nodeLink(backend), nodeId, CALL, {}, { signal })
    .catch(() => undefined);
  if (!marks) return false;
  const { value: outdated } = await backend.read(
    (view) => outdatedServices(view, nodeId, serviceNames, marks),
    signal,
  );
  return outdated.length === 0;
}

async function unaskedWarning(
  backend: Backend,
  serviceNames: readonly string[],
  signal: AbortSignal,
): Promise<string | undefined> {
  if (serviceNames.length === 0) return undefined;
  const { value: nodes } = await backend.read(proxyNodes, signal);
  const unasked = nodes.filter((node) => !takesWork(node)).map(nodeName);
  if (unasked.length === 0) return undefined;
  return `the proxy on ${listText(unasked)} cannot confirm ${
    rulesText(serviceNames)
  }, because its node is down or has another version of fleet`;
}

const rulesText = (serviceNames: readonly string[]): string =>
  `the logins and allowed addresses of ${listText(serviceNames)}`;

function listText(names: readonly string[]): string {
  const named = names.toSorted().slice(0, MAX_NAMED).join(", ");
  return names.length > MAX_NAMED ? `${named} and ${names.length - MAX_NAMED} more` : named;
}
