import { type AppOptions, createApp, createRoutes } from "@/src/api/app.ts";
import type { Backend } from "@/src/api/backend.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import type { EngineFetch } from "@/src/api/engine_fetch.ts";
import { EngineWords } from "@/src/api/engine_words.ts";
import { EventHistory } from "@/src/api/events/event_history.ts";
import { FleetError } from "@/src/base/errors.ts";
import { bootstrap } from "@/src/core/control/bootstrap.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { findPerson } from "@/src/features/accounts/core/find_person.ts";
import { fakePasswords } from "../support/fake_access.ts";
import type { ControlMethod } from "@/src/core/control/methods.ts";
import { performAudited } from "@/src/core/control/audit.ts";
import { perform } from "@/src/core/control/perform.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Person, Proof } from "@/src/model/access/person.ts";
import { decodeChanges, encodeChanges } from "../support/codec.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { fleetRoutes } from "@/src/api/routes/fleet_routes.ts";
import type { Route } from "@/src/api/routes/route.ts";
import { fakeSeal } from "../support/fake_seal.ts";

const NOT_HERE = () => Promise.reject(new Error("not part of this"));

const withWholeAnswer = ({ project: _, ...route }: Route): Route => route;

const MEMBER = () => Promise.reject(new FleetError("unavailable", "this node is part of a swarm"));

/**
 * Creates the API of a cluster with one node. The routes and control methods are real; the store is
 * in memory, the engine is fake, and there is no consensus. With `worker`, the node reports that it
 * is a worker. `networks` are the engine's own networks, and `backend` replaces methods of the
 * backend. In the result, `asked` lists the requests that the engine has received.
 */
export function api(
  {
    worker = false,
    audits = true,
    networks = [],
    backend: others = {},
    now = () => 0,
    leaderNow = () => Date.UTC(2026, 0, 1),
    answer,
    reader,
    publicImages,
    beforeCall,
    projects = false,
  }: {
    readonly worker?: boolean;
    readonly audits?: boolean;
    readonly networks?: readonly unknown[];
    readonly backend?: Partial<Backend>;
    /** This manager's clock, which timestamps events. */
    readonly now?: () => number;
    /** The leader's clock, which timestamps changes to the store. */
    readonly leaderNow?: () => number;
    /** Overrides the fake engine's response to a request. Return undefined to use the default. */
    readonly answer?: (...request: Parameters<EngineFetch>) => Response | undefined;
    readonly reader?: AppOptions["reader"];
    readonly publicImages?: AppOptions["publicImages"];
    readonly beforeCall?: () => void;
    /** Gives a request without fleet's own header the public answers, as a real agent does. */
    readonly projects?: boolean;
  } = {},
) {
  const asked: string[] = [];
  const store = new MemoryStore(FEATURES);
  let ids = 0;
  const newId = () => `id${String(++ids).padStart(23, "0")}`;
  const write = <T>(change: (tx: Transaction) => T): T => {
    const tx = new Transaction(store, leaderNow());
    const result = change(tx);
    const changes = tx.changes();
    if (changes.length > 0) store.apply(store.index + 1, decodeChanges(encodeChanges(changes)));
    return result;
  };
  write((tx) =>
    bootstrap(
      tx,
      newId,
      {
        clusterId: "cluster1",
        nodeId: "node1",
        managerAddr: "10.0.0.1:2377",
        availability: "active",
        spec: undefined,
        rootCa: { CACert: "", JoinTokens: { Worker: "w-1", Manager: "m-1" } },
        certificate: {
          notBeforeMs: 0,
          notAfterMs: Date.UTC(2126, 0, 1),
          issuerKey: "k",
          keyId: "k",
        },
        unlockKey: undefined,
        addrPool: undefined,
        subnetSize: undefined,
        dataPathPort: undefined,
      } as unknown as Parameters<typeof bootstrap>[2],
    )
  );
  const control = async <T>(run: (context: ControlContext) => T): Promise<T> => {
    beforeCall?.();
    return write((tx) =>
      run({
        tx,
        nowMs: leaderNow(),
        newId,
        randomBytes: (n: number) => new Uint8Array(n),
        managers: [],
      } as unknown as ControlContext)
    );
  };
  const backend = {
    localState: () => ({
      state: "active",
      nodeId: "node1",
      manager: !worker,
      nodeAddr: "",
      error: "",
      remoteManagers: [],
    }),
    managerState: () => ({ leaderId: "node1", managers: [] }),
    managersHeard: () => Promise.resolve({ leaderId: "node1", managers: [] }),
    read: (look: (view: MemoryStore, nowMs: number) => unknown) =>
      Promise.resolve({ value: look(store, Date.now()), stale: false }),
    // Refusals get no entry in the audit log, so a refused request leaves the store's index alone.
    call: (method: ControlMethod, args: never, _signal?: AbortSignal, actor?: string) =>
      control((context) =>
        !audits || actor === undefined || method === "access.refuse"
          ? perform(context, method, args)
          : performAudited(context, method, args, { actor, via: "node1" })
      ),
    watch: (listener: Parameters<MemoryStore["onApply"]>[0]) => store.onApply(listener),
    log: () => {},
    exchange: () =>
      Promise.resolve(answerConnection({
        status: 200,
        contentType: "application/octet-stream",
        body: (async function* () {})(),
      })),
    answerSelf: NOT_HERE,
    registryLogin: () => Promise.resolve(undefined),
    findPerson: (proof: Proof) => Promise.resolve(findPerson(store, proof, leaderNow())),
    init: MEMBER,
    join: MEMBER,
    previewJoin: MEMBER,
    leave: MEMBER,
    unlock: MEMBER,
    unlockKey: () => Promise.resolve(""),
    attachments: { find: () => Promise.resolve(undefined) },
    ...others,
  } as unknown as Backend;
  const engine: EngineFetch = (target, init) => {
    asked.push(target);
    const own = answer?.(target, init);
    if (own) return Promise.resolve(own);
    return Promise.resolve(
      /\/networks\/(?!prune)/.test(target) && networks.length === 0
        ? Response.json({ message: "network not found" }, { status: 404 })
        : target.includes("networks")
        ? Response.json(networks)
        : /\/info$/.test(target)
        ? Response.json({ ServerVersion: "20.10" })
        : new Response("", { headers: { "api-version": "1.41" } }),
    );
  };
  const passwords = fakePasswords();
  const options: AppOptions = {
    actor: "test",
    passwords,
    ...(reader && { reader }),
    ...(publicImages && { publicImages }),
    recordSeal: fakeSeal,
    history: new EventHistory(backend, now, FEATURES),
    uiLinks: () => undefined,
    networks: () => undefined,
    probe: NOT_HERE,
    routes: projects ? fleetRoutes(FEATURES) : fleetRoutes(FEATURES).map(withWholeAnswer),
  };
  /** The HTTP method and path pattern of every route. */
  const routes = createRoutes(backend, engine, new EngineWords(engine), options).routes
    .map(({ method, path }) => ({ method, path }));
  /** Returns the API for one user. Without `person`, the user has all rights. */
  const appOf = (actor: string, person?: Person) =>
    createApp(backend, engine, { ...options, actor, person });
  return { app: appOf("test"), appOf, store, write, control, asked, routes, backend, passwords };
}
