import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import { rolesOf } from "../../core/pki/route_roles.ts";
import { decodeExchange, type ExchangeMessage } from "../../model/calls/exchange.ts";
import type { RouteTable, RpcStream } from "../../model/calls/rpc.ts";
import { checkCallPasses } from "../../model/upgrade/gate.ts";
import type { BulkStream, BulkStreams } from "../bulk_streams.ts";
import type { Manager } from "../manager/manager.ts";
import { assertManager } from "../node/admission.ts";

/**
 * Opens the stream for an exchange. An exchange is a manager's request to a node, about a container
 * or the node itself. The stream goes through the leader, because only the leader has sessions with
 * the nodes.
 * @throws FleetError not-found, unavailable, timeout, unauthorized
 */
export async function openThroughLeader(
  manager: Manager,
  bulk: BulkStreams,
  message: ExchangeMessage,
  signal: AbortSignal,
): Promise<BulkStream> {
  const { leaderWork } = manager;
  if (leaderWork) return await leaderWork.openExchange(message, signal);
  // During an upgrade, the leader may not have the gate yet.
  checkCallPasses(manager.store, message);
  return await bulk.open(manager.leader(), "tasks.ask", message, signal);
}

/**
 * Registers the routes for exchanges, which only the leader serves: managers call `tasks.ask`, and
 * nodes call `tasks.answer`.
 */
export function registerExchangeRoutes(table: RouteTable, manager: () => Manager): void {
  const work = () => {
    const { leaderWork } = manager();
    if (!leaderWork) throw new FleetError("unavailable", "this manager does not lead");
    return leaderWork;
  };
  table.streamRoute("tasks.ask", rolesOf("tasks.ask"), async (stream, { peer }) => {
    assertManager(manager(), peer);
    await relay(stream, await work().openExchange(decodeExchange(stream.meta), stream.signal));
  });
  table.streamRoute(
    "tasks.answer",
    rolesOf("tasks.answer"),
    (stream, context) => work().serveExchange(stream, context),
  );
}

/** Passes messages between another manager and a node, without reading them. */
async function relay(asker: RpcStream, { stream, release }: BulkStream): Promise<void> {
  const onward = (async () => {
    for await (const message of asker) await stream.send(message);
    await stream.end();
  })().catch(() => stream.cancel("the manager has gone"));
  try {
    for await (const message of stream) await asker.send(message);
    await asker.end();
  } catch (error) {
    asker.cancel(messageOf(error), kindOf(error));
  } finally {
    stream.cancel("the exchange is over");
    release();
    // Also wait for the calling manager to end its side of the stream. That manager does so after
    // reading the node's last message.
    await onward;
  }
}
