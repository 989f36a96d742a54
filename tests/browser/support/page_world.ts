/**
 * Serves the dashboard of an in-memory cluster, using the real page, routes and control methods.
 * The test decides what tasks do. There are no containers, so states that take minutes on real
 * nodes are reached at once.
 */
import type { NodeTree } from "@/src/features/volumes/jobs/data_calls.model.ts";
import type { Page } from "playwright-core";
import { realClock, realRandom } from "@/src/adapters/host/real_clock.ts";
import { OpenIdProvider } from "@/src/features/accounts/open_id.adapters.ts";
import { createUi } from "@/src/api/ui/app.ts";
import { type UiRole, UiSessions } from "@/src/api/ui/sessions.ts";
import type { Backend } from "@/src/api/backend.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { silentLogger } from "@/src/base/log.ts";
import { recordHistory } from "@/src/features/history/recorder.leader.ts";
import type { FoundProject } from "@/src/features/stacks/takeover/compose_projects.model.ts";
import type { NodeUsage } from "@/src/model/nodes/node_usage.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { DAY_STEP_MS, DAY_STEPS } from "@/src/model/metrics/day_steps.ts";
import type { DayFigures } from "@/src/model/metrics/day_figures.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task, TaskStatus } from "@/src/model/tasks/task.ts";
import { loadUiAssets } from "@/src/wiring/ui.ts";
import { api } from "../../scenario/cluster_api.ts";
import { cuttablePort } from "./cuttable_port.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { logins } from "@/src/features/accounts/handlers/log_in.ts";
import { advanceOperations } from "@/src/features/stacks/operations/core/records.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

export interface WorldOptions {
  readonly nodes?: readonly string[];
  /**
   * If set, the second node is a manager with its own dashboard. The callback returns a link to
   * that dashboard for the given role.
   */
  readonly other?: (role: string | null) => string;
  /** The digest that the registry reports for each image, keyed by image name. */
  readonly registry?: Readonly<Record<string, string>>;
}

/**
 * Returns the status that a service's task in the given slot should have. If the result has `waits`
 * set, the task is not assigned to a node. If a service has no `Behaviour`, all of its tasks run.
 */
export type Behaviour = (slot: number) => Partial<TaskStatus> & { readonly waits?: boolean };

export async function pageWorld(
  { nodes = ["h1", "h2", "h3"], other, registry = {} }: WorldOptions = {},
) {
  const behaviours = new Map<string, Behaviour>();
  const silent = new Set<string>();
  const composeProjects = new Map<string, FoundProject[]>();
  const kept = new Map<string, NodeTree[]>();
  const logs = new Map<string, string[]>();
  const followers = new Set<() => void>();
  const leader = { id: "node1" };
  const managers = () => ({
    leaderId: leader.id,
    managers: (other ? ["node1", "node2"] : ["node1"]).map((nodeId, i) => ({
      nodeId,
      addr: `10.0.0.${i + 1}:2377`,
      reachable: true,
      voter: true,
    })),
    silentNodes: [...silent],
  });
  const made = api({
    now: Date.now,
    leaderNow: Date.now,
    // The engine has no events, but its event stream stays open.
    answer: (target) =>
      target.includes("/events")
        ? new Response(new ReadableStream<Uint8Array>())
        : inRegistry(target, registry),
    backend: {
      build: { version: "0.1.0", commit: "0", buildKind: "test", denoVersion: "0" },
      managerState: managers,
      managersHeard: () => Promise.resolve(managers()),
      exchange: ({ taskId, nodeId = "", path }, signal) => {
        const query = new URLSearchParams(path.split("?")[1]);
        const body = path.startsWith("dashboard") && other
          ? one(JSON.stringify({ URL: other(query.get("role")) }))
          : path.startsWith("day")
          ? one(JSON.stringify(aDay()))
          : path.startsWith("usage")
          ? one(JSON.stringify(usageOf(nodeId)))
          : path.startsWith("volume-sizes")
          ? one(`${JSON.stringify({ Result: { Volumes: sizesOn(nodeId) } })}\n`)
          : path.startsWith("container-disk") || path.startsWith("copy-sizes")
          ? one(path.startsWith("copy") ? '{"Result":[]}\n' : "[]")
          : path.startsWith("kept-trees")
          ? one(`${JSON.stringify({ Result: { Trees: kept.get(nodeId) ?? [] } })}\n`)
          : path.startsWith("compose-projects")
          ? one(`${JSON.stringify({ Result: composeProjects.get(nodeId) ?? [] })}\n`)
          : path.startsWith("data-present")
          ? one(`${JSON.stringify({ Result: [] })}\n`)
          : path.startsWith("proxy-access")
          ? one("[]")
          : path.startsWith("logs")
          ? readLog(taskId, query, signal)
          : one("");
        const contentType = "application/octet-stream";
        return Promise.resolve(answerConnection({ status: 200, contentType, body }));
      },
    } as Partial<Backend>,
  });
  const { store } = made;

  function usageOf(node: string): NodeUsage {
    const running = [...store.tasksOfNode(node)].filter(({ Status }) => Status.State === "running");
    const Services = running.map(({ ServiceID }) => ({
      ID: ServiceID!,
      Cpu: 3e7,
      Memory: 2 ** 27,
    }));
    return { Cpu: 6e8, Memory: 2 ** 31, Disk: 2 ** 35, DiskTotal: 2 ** 37, Services };
  }

  function sizesOn(node: string): { name: string; bytes: number; createdAt: string }[] {
    return [...store.all("volume")].filter(({ Places }) =>
      Places.some((one) => one.NodeID === node)
    )
      .map(({ ID }) => ({ name: ID, bytes: 3e9, createdAt: "" }));
  }

  async function* readLog(task: string, query: URLSearchParams, signal: AbortSignal) {
    const service = store.get("task", task)?.ServiceAnnotations?.Name ?? "";
    const [since, until] = [timeIn(query, "since", "0"), timeIn(query, "until", "9999999999")];
    const tail = query.get("tail") === "all" ? Infinity : Number(query.get("tail"));
    const all = () => logs.get(service) ?? [];
    let at = all().length;
    const old = all().filter((line) => line.split(" ")[0]! >= since && line < until);
    for (const line of tail === 0 ? [] : old.slice(-tail)) yield frame(line, query);
    while (query.get("follow") === "1" && !signal.aborted) {
      for (; at < all().length; at++) yield frame(all()[at]!, query);
      const { promise, resolve } = Promise.withResolvers<void>();
      followers.add(resolve);
      signal.addEventListener("abort", () => resolve(), { once: true });
      await promise;
      followers.delete(resolve);
    }
  }

  const write = (change: (tx: Transaction) => void) => {
    const tx = new Transaction(store, Date.now());
    change(tx);
    const changes = tx.changes();
    if (changes.length > 0) store.apply(store.index + 1, changes);
  };
  let tasks = 0;
  /** Stands in for the managers and nodes by creating each service's tasks. */
  const converge = () =>
    write((tx) => {
      const ready = [...tx.all("node")].filter(({ Status, Spec }) =>
        Status.State === "ready" && Spec.Availability !== "drain"
      );
      const wanted = new Set<string>();
      for (const service of [...tx.all("service")]) {
        const replicas = isStopped(service.Spec)
          ? 0
          : service.Spec.Mode?.Replicated?.Replicas ?? ready.length;
        for (let slot = 1; slot <= replicas; slot++) {
          const now = [...tx.tasksOfService(service.ID)].find((task) =>
            task.Slot === slot && task.DesiredState === "running" &&
            task.SpecVersion?.Index === service.SpecVersion?.Index
          );
          const status = behaviours.get(service.Spec.Name!)?.(slot) ?? {};
          if (now && now.Status.State === (status.State ?? "running")) {
            wanted.add(now.ID);
            continue;
          }
          const id = `t${String(++tasks).padStart(24, "0")}`;
          const node = status.waits ? undefined : ready[(slot + tasks) % ready.length];
          tx.create("task", taskOf(service, { id, slot, node: node?.ID, status }));
          wanted.add(id);
        }
      }
      for (const task of [...tx.all("task")]) {
        if (wanted.has(task.ID) || task.DesiredState !== "running") continue;
        if (tx.get("service", task.ServiceID!)) {
          const stops = task.Status.State === "running" &&
            tx.get("node", task.NodeID!)?.Status.State === "ready";
          const Status: TaskStatus = stops ? { ...task.Status, State: "shutdown" } : task.Status;
          tx.update("task", { ...task, DesiredState: "shutdown", Status });
        } else tx.remove("task", task.ID);
      }
    });
  write((tx) => {
    const first = tx.get("node", "node1")!;
    tx.update("node", { ...first, ...machine(nodes[0]!, 1) });
    nodes.slice(1).forEach((name, i) =>
      tx.create(
        "node",
        {
          ID: `node${i + 2}`,
          Role: "worker",
          Spec: { Role: "worker", Availability: "active", Labels: {} },
          ...machine(name, i + 2),
        } as Parameters<typeof tx.create<"node">>[1],
      )
    );
  });

  const leading = new AbortController();
  const recording = recordHistory({
    store,
    clock: realClock,
    logger: silentLogger,
    commit: (changes) => Promise.resolve(write((tx) => changes.forEach((one) => tx.perform(one)))),
  }, leading.signal).catch(() => {});

  const assets = await loadUiAssets();
  const sessions = new UiSessions(realClock, realRandom);
  const ui = createUi({
    features: FEATURES,
    backend: made.backend,
    sessions,
    clock: realClock,
    random: realRandom,
    secure: false,
    asset: (path) => assets.get(path),
    api: (user, person) => async (request) => {
      const response = await made.appOf(user, person)(request);
      if (request.method !== "GET") converge();
      // Each request that follows an operation finds it a step further.
      if (request.url.includes("/fleet/operations")) {
        write((tx) => advanceOperations({ tx, newId: () => crypto.randomUUID() }));
        converge();
      }
      return response;
    },
    logins: logins(made.passwords, new OpenIdProvider()),
    upgrade: (request, { protocol }) => Deno.upgradeWebSocket(request, { protocol }),
  });
  const server = Deno.serve(
    { port: 0, hostname: "127.0.0.1", onListen: () => {} },
    (request) => ui.fetch(request, "192.0.2.7"),
  );
  const network = cuttablePort(server.addr.port);
  const url = `http://127.0.0.1:${network.port}`;
  return {
    url,
    backend: made.backend,
    store,
    write,
    silent,
    /** An empty id leaves the cluster without a leader. */
    leader,
    /** Both by node id. */
    composeProjects,
    kept,
    link: (role: UiRole = "operator") => `${url}/#link=${sessions.createLink(role, "root")}`,
    linkOf: (name: string) => {
      const account = { id: store.byName("user", name)!.ID };
      return `${url}/#link=${sessions.createLink("read-only", name, undefined, account)}`;
    },
    /** Sends a request as if it came from a client of the agent's socket. */
    send: async (method: string, path: string, body: unknown) => {
      const response = await made.app(
        new Request(`http://fleet${path}`, {
          method,
          headers: { "content-type": "application/json" },
          body: JSON.stringify(body),
        }),
      );
      const text = await response.text();
      if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
      converge();
      return JSON.parse(text || "{}");
    },
    behave: (service: string, behaviour: Behaviour) => {
      behaviours.set(service, behaviour);
      converge();
    },
    say: (service: string, ...lines: string[]) => {
      const known = logs.get(service) ?? [];
      known.push(
        ...lines.map((line) => `${new Date().toISOString().replace("Z", "000000Z")} ${line}`),
      );
      logs.set(service, known);
      for (const wake of followers) wake();
    },
    /** The connection between the browser and the dashboard. */
    network,
    close: async () => {
      leading.abort();
      await recording;
      ui.close();
      network.close();
      await server.shutdown();
    },
  };
}
export type PageWorld = Awaited<ReturnType<typeof pageWorld>>;

export async function openPage(page: Page, world: PageWorld, hash = "#/"): Promise<void> {
  await page.goto(`${world.url}/${hash}`);
  await page.waitForSelector("main h1");
}

/** Like `openPage`, but also waits for the page's data. */
export async function openLoaded(page: Page, world: PageWorld, hash: string): Promise<void> {
  await openPage(page, world, hash);
  await page.waitForFunction(() =>
    !document.querySelector(".skeleton, .loading, .health .tone-idle")
  );
}

/** One day of sample metrics, with a load that rises and falls. */
function aDay(): DayFigures {
  const wave = (max: number) =>
    Array.from({ length: DAY_STEPS }, (_, i) => i < 20 ? -1 : max * (1 + Math.sin(i / 25)) / 2);
  return {
    Step: Math.floor(Date.now() / DAY_STEP_MS),
    Cpu: wave(2e9),
    Memory: wave(2 ** 30),
    Received: wave(1e6),
    Sent: wave(4e5),
    Disk: wave(3e7),
  };
}

function inRegistry(target: string, registry: Readonly<Record<string, string>>) {
  const [, image = ""] = /\/distribution\/(.+)\/json$/.exec(target) ?? [];
  const digest = registry[image];
  return digest === undefined
    ? undefined
    : Response.json({ Descriptor: { digest }, Platforms: [] });
}

async function* one(text: string): AsyncGenerator<Uint8Array> {
  if (text !== "") yield await Promise.resolve(new TextEncoder().encode(text));
}

function machine(name: string, n: number): Pick<Node, "Description" | "Status"> {
  return {
    Description: {
      Hostname: name,
      Platform: { Architecture: "x86_64", OS: "linux" },
      Resources: { NanoCPUs: 4e9, MemoryBytes: 8 * 2 ** 30 },
      Engine: { EngineVersion: "26.1" },
      Volumes: {},
      Levels: OWN_LEVELS,
    },
    Status: { State: "ready", Addr: `10.0.0.${n}` },
  };
}

function taskOf(
  service: Service,
  { id, slot, node, status: { waits, ...status } }: {
    readonly id: string;
    readonly slot: number;
    readonly node: string | undefined;
    readonly status: ReturnType<Behaviour>;
  },
): Omit<Task, "Version" | "CreatedAt" | "UpdatedAt"> {
  const failed = status.State === "failed" || status.State === "rejected";
  return {
    ID: id,
    Spec: service.Spec.TaskTemplate!,
    ServiceID: service.ID,
    ServiceAnnotations: { Name: service.Spec.Name!, Labels: service.Spec.Labels ?? {} },
    Slot: slot,
    ...(node === undefined ? {} : { NodeID: node }),
    ...(service.SpecVersion ? { SpecVersion: service.SpecVersion } : {}),
    DesiredState: failed ? "shutdown" : "running",
    Status: {
      State: waits ? "pending" : "running",
      Timestamp: new Date().toISOString(),
      ...(waits
        ? {}
        : { ContainerStatus: { ContainerID: id.padEnd(64, "0"), PID: 7, ExitCode: 0 } }),
      ...status,
    },
  };
}

/**
 * Converts a time from a query parameter to the timestamp format of log lines. The result is text,
 * because a number is not precise enough for nanoseconds.
 */
function timeIn(query: URLSearchParams, name: string, otherwise: string): string {
  const [seconds, nanos = ""] = (query.get(name) || otherwise).split(".");
  const time = new Date(Number(seconds) * 1000).toISOString().slice(0, 19);
  return `${time}.${nanos.padEnd(9, "0")}Z`;
}

/** A line in Docker's multiplexed format. */
function frame(line: string, query: URLSearchParams): Uint8Array {
  const [time = "", text = ""] = [line.slice(0, line.indexOf(" ")), line.slice(line.indexOf(" "))];
  // With `details=1`, the engine prefixes each message with the log driver's extra attributes and a
  // space. This fake engine has no such attributes, so it writes only the space.
  const details = query.get("details") === "1" ? " " : "";
  const whole = query.get("timestamps") === "1" ? `${time} ${details}` : details;
  const message = new TextEncoder().encode(`${whole}${text.slice(1)}\n`);
  const bytes = new Uint8Array(8 + message.length);
  bytes[0] = 1;
  new DataView(bytes.buffer).setUint32(4, message.length);
  bytes.set(message, 8);
  return bytes;
}
