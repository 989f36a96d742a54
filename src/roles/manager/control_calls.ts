import type { Clock } from "../../base/clock.ts";
import { type ErrorKind, FleetError, kindOf } from "../../base/errors.ts";
import { traced, type Tracer } from "../../base/tracer.ts";
import type { Asker, ControlContext } from "../../core/control/context.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "../../core/control/methods.ts";
import type { View } from "../../model/view.ts";
import type { Trust } from "../node/ports.ts";
import { type ExternalCa, prepareRootChange } from "./external_ca.ts";
import type { RaftRunner } from "./raft_runner.ts";
import type { ContextExtras } from "./write_context.ts";
import { methodRefusal, throughGate } from "../../core/control/gate_checks.ts";
import type { WatchedView } from "./control_loop.ts";
import { untilVersions } from "./gated_work.ts";
import { auditRefusal, isRefusal, performAudited } from "../../core/control/audit.ts";
import { perform } from "../../core/control/perform.ts";

/**
 * Maximum number of concurrent audit-log writes for refused calls. Refusals beyond the limit are
 * not recorded, because a flood of entries would not help a reader of the log.
 */
const MAX_NOTES = 16;

/** Identifies the caller of a control method, and the trace that the call belongs to. */
export interface Caller {
  /** The user's name in the audit log. */
  readonly actor?: string | undefined;
  /** The node that received the request. */
  readonly via?: string | undefined;
  /** The W3C trace context of the request. */
  readonly trace?: string | undefined;
}

/**
 * Errors that do not depend on the cluster's state. They can be returned without first confirming
 * that this manager still leads.
 */
const NOTHING_DECIDED: ReadonlySet<ErrorKind> = new Set<ErrorKind>([
  ...["unavailable", "timeout", "canceled", "internal", "corrupt", "unimplemented"] as const,
]);
/** How long a leader may take to confirm that it still leads. */
const CONFIRM_TIMEOUT_MS = 2_000;
/** The gate opens soon after the last manager's restart, so a script's next command need not fail. */
const GATE_WAIT_MS = 2_000;

export interface ControlCallsOptions {
  readonly clock: Clock;
  readonly trust: Trust;
  readonly external: ExternalCa;
  readonly tracer?: Tracer | undefined;
}

/** The parts of a manager that control methods need. */
interface Performer {
  readonly nodeId: string;
  readonly store: WatchedView;
  readonly runner: RaftRunner;
  onLeader<T>(
    route: string,
    body: unknown,
    here: () => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T | unknown>;
  write<T>(
    run: (context: ControlContext) => T,
    signal?: AbortSignal,
    extras?: ContextExtras,
  ): Promise<T>;
}

/** Performs control methods on the leader, forwarding the call if this node is not the leader. */
export class ControlCalls {
  readonly #manager: Performer;
  readonly #options: ControlCallsOptions;

  constructor(manager: Performer, options: ControlCallsOptions) {
    this.#manager = manager;
    this.#options = options;
  }

  /** Runs a control method here if this node leads, otherwise on the leader. */
  async call<M extends ControlMethod>(
    method: M,
    args: ControlArgs<M>,
    signal?: AbortSignal,
    actor?: string,
  ): Promise<ControlResult<M>> {
    const trace = this.#options.tracer?.current();
    const here = () => this.performHere(method, args, signal, { actor, trace });
    if (this.#manager.runner.leading) return await here();
    // During an upgrade, the leader may lack the gate, and drop the fields that it does not know.
    const refusal = await this.#awaitGate(method, signal);
    if (refusal) throw refusal;
    const body = { method, args, actor, via: this.#manager.nodeId, trace };
    return await this.#manager.onLeader("control.call", body, here, signal) as ControlResult<M>;
  }

  /** Gives a closed gate a moment to open, and returns its refusal otherwise. */
  async #awaitGate(method: ControlMethod, signal?: AbortSignal): Promise<Error | undefined> {
    const { store } = this.#manager;
    const watch = { store, clock: this.#options.clock };
    const passes = (view: View) => !methodRefusal(view, method);
    if (!passes(store)) await untilVersions(watch, passes, { signal, limitMs: GATE_WAIT_MS });
    return methodRefusal(store, method);
  }

  performHere<M extends ControlMethod>(
    method: M,
    args: ControlArgs<M>,
    signal?: AbortSignal,
    { actor, via = this.#manager.nodeId, trace }: Caller = {},
  ): Promise<ControlResult<M>> {
    const asker = actor === undefined ? undefined : { actor, via };
    const { tracer } = this.#options;
    // Record no spans for a request without a trace: each span would become a separate trace.
    if (!tracer || trace === undefined) return this.#perform(method, args, asker, signal);
    return traced(
      tracer,
      `control ${method}`,
      { parent: trace },
      (span) => this.#perform(method, args, asker, signal, span?.context),
    );
  }

  async #perform<M extends ControlMethod>(
    method: M,
    args: ControlArgs<M>,
    asker: Asker | undefined,
    signal: AbortSignal | undefined,
    trace?: string,
  ): Promise<ControlResult<M>> {
    if (methodRefusal(this.#manager.store, method)) await this.#awaitGate(method, signal);
    const prepared = method === "cluster.update"
      ? await this.#prepareRootChange(args as ControlArgs<"cluster.update">)
      : undefined;
    const extras = prepared || trace !== undefined
      ? { ...(prepared && { prepared }), ...(trace !== undefined && { trace }) }
      : undefined;
    const { term } = this.#manager.runner.node;
    try {
      return await performAsUser(
        (run) =>
          this.#manager.write(
            (context) => {
              const states = { tx: context.tx, before: this.#manager.store };
              return throughGate(states, method, () => run(context));
            },
            signal,
            extras,
          ),
        { method, args, asker },
      );
    } catch (error) {
      if (NOTHING_DECIDED.has(kindOf(error))) throw error;
      await this.#confirmLead(term);
      throw error;
    }
  }

  /**
   * Asks a majority to confirm that this manager still leads. Call this before refusing a request.
   * A refusal writes nothing to raft's log, so no failed write tells a deposed leader that it no
   * longer leads. Without this check, it could refuse a request based on stale state.
   * @throws FleetError unavailable
   */
  async #confirmLead(term: number): Promise<void> {
    await this.#manager.runner.readBarrier(CONFIRM_TIMEOUT_MS);
    const { node } = this.#manager.runner;
    if (node.role === "leader" && node.term === term) return;
    throw new FleetError("unavailable", "this manager lost the lead meanwhile; try again");
  }

  #prepareRootChange(args: ControlArgs<"cluster.update">) {
    const { trust, external, clock } = this.#options;
    return prepareRootChange(this.#manager.store, args, { trust, external, nowMs: clock.now() });
  }
}

let notes = 0;

/**
 * Performs a control method in one transaction. If the call comes from a user, the same transaction
 * adds an entry to the audit log (`volume.report` is never logged). If the call is refused, the
 * refusal is logged in a separate transaction.
 */
export function performAsUser<M extends ControlMethod>(
  write: <T>(run: (context: ControlContext) => T) => Promise<T>,
  { method, args, asker }: { method: M; args: ControlArgs<M>; asker: Asker | undefined },
): Promise<ControlResult<M>> {
  if (!asker || method === "volume.report") {
    return write((context) => perform(context, method, args));
  }
  if (method === "access.refuse") {
    const { method: asked, about, refusal } = args as ControlArgs<"access.refuse">;
    return write((context) => {
      auditRefusal(context, asked, about, asker, refusal);
      return perform(context, method, args);
    });
  }
  return write((context) => performAudited(context, method, args, asker)).catch(
    (error: unknown) => {
      if (isRefusal(error) && notes < MAX_NOTES) {
        notes++;
        const refused = (context: ControlContext) =>
          auditRefusal(context, method, args, asker, error.message);
        // The caller gets the refusal at once, whether or not its audit entry can be written.
        void write(refused).catch(() => {}).finally(() => notes--);
      }
      throw error;
    },
  );
}
