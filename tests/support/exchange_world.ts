import { fixtures, issue, type Lab, startLab } from "@/src/adapters/rpc/test_support.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { Routes } from "@/src/adapters/rpc/routes.ts";
import { type Duplex, writeAll } from "@/src/base/duplex.ts";
import { silentLogger } from "@/src/base/log.ts";
import type { ExchangeMessage, ExchangeRequest } from "@/src/model/calls/exchange.ts";
import type { View } from "@/src/model/view.ts";
import { type BulkStream, BulkStreams } from "@/src/roles/bulk_streams.ts";
import { LeaderExchanges } from "@/src/roles/exchange/leader.ts";
import { NodeExchanges } from "@/src/roles/exchange/node.ts";
import { openExchange } from "@/src/roles/exchange/open.ts";
import { openThroughLeader, registerExchangeRoutes } from "@/src/roles/exchange/routes.ts";
import type { Manager } from "@/src/roles/manager/manager.ts";
import type { RouteTable } from "@/src/model/calls/rpc.ts";
import { duplexPair } from "./duplex_pair.ts";

export const CONTAINER = "c".repeat(64);
const MAX_HEAD_BYTES = 64 * 1024;
/** Buffer size of the TCP proxy. A large buffer keeps the proxy fast. */
const GATE_BYTES = 512 * 1024;

/** A request as received by the engine. The handler writes the response to `connection`. */
export interface EngineRequest {
  /** Method and path, such as `GET /containers/…`. */
  readonly line: string;
  readonly head: string;
  /** The start of the body, which was read together with the headers. */
  readonly rest: Uint8Array;
  readonly connection: Duplex;
}

type Serve = Pick<NodeExchanges, "serve">;

/**
 * A test setup with a leader, a second manager, and a node that runs the task `t1`, all connected
 * over loopback. It is used to test exchanges: requests that a manager sends to a task's container
 * on another node. Each test supplies the engine's responses.
 */
export class ExchangeWorld implements AsyncDisposable {
  readonly requests: string[] = [];
  /** Messages that the node has received over its session. */
  readonly told: ExchangeMessage[] = [];
  /** The node's handler for exchanges. A test can replace it. */
  node: Serve;
  readonly #lab: Lab;
  readonly #nodeSide: BulkStreams;
  readonly managerSide: BulkStreams;
  readonly #gate: Gate;
  readonly leader: Manager;
  readonly follower: Manager;

  private constructor(
    parts: { lab: Lab; gate: Gate; nodeSide: BulkStreams; managerSide: BulkStreams },
    manager: { leading: Manager | undefined },
    engine: (request: EngineRequest) => Promise<void>,
  ) {
    this.#lab = parts.lab;
    this.#gate = parts.gate;
    this.#nodeSide = parts.nodeSide;
    this.managerSide = parts.managerSide;
    const dialEngine = () => {
      const [connection, served] = duplexPair();
      void this.#serveEngine(served, engine).catch(() => {});
      return Promise.resolve(connection);
    };
    this.node = new NodeExchanges({
      dialEngine,
      answers: { answer: (path) => Promise.resolve(textAnswer(`the node's ${path}`)) },
      containerOf: (id) => id === "t1" ? CONTAINER : undefined,
      clock: realClock,
      logger: silentLogger,
    });
    let ids = 0;
    const exchanges = new LeaderExchanges(realClock, () => `r${++ids}`);
    const common = {
      leader: () => ({ addr: this.#gate.address, nodeId: "mgr1" }),
      store: { get: () => undefined },
    };
    this.follower = common as unknown as Manager;
    this.leader = {
      ...common,
      leaderWork: {
        openExchange: (message: ExchangeMessage, signal: AbortSignal) =>
          exchanges.open(VIEW, message, (_, id) => this.#tell({ ...message }, id), signal),
        serveExchange: exchanges.serve.bind(exchanges),
      },
    } as unknown as Manager;
    manager.leading = this.leader;
  }

  static async start(
    engine: (request: EngineRequest) => Promise<void>,
  ): Promise<ExchangeWorld> {
    const { ca, worker } = await fixtures();
    const other = await issue(ca, { cn: "mgr2", ou: "swarm-manager" });
    const manager: { leading: Manager | undefined } = { leading: undefined };
    const routes = new Routes();
    registerExchangeRoutes(routes as RouteTable, () => manager.leading!);
    const lab = await startLab(routes);
    const streams = (credentials: typeof worker) =>
      new BulkStreams({ dialer: lab.dialer(credentials), clock: realClock });
    const parts = {
      lab,
      gate: new Gate(lab.address),
      nodeSide: streams(worker),
      managerSide: streams(other),
    };
    return new ExchangeWorld(parts, manager, engine);
  }

  /**
   * Sends a request to the task's container and returns the connection. By default, the follower
   * sends the request.
   */
  open(
    request: Partial<ExchangeRequest> & { readonly path: string },
    { from = this.follower, signal = new AbortController().signal } = {},
  ): Promise<Duplex> {
    const opener = {
      open: (message: ExchangeMessage, opening: AbortSignal) =>
        openThroughLeader(from, this.managerSide, message, opening),
      clock: realClock,
      newId: () => crypto.randomUUID(),
    };
    return openExchange({ taskId: "t1", method: "GET", headers: [], ...request }, opener, signal);
  }

  /** The address of the proxy in front of the leader. */
  get address(): string {
    return this.#gate.address;
  }

  /** Breaks all open connections between the nodes. New connections can still be opened. */
  cut(): void {
    this.#gate.cut();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#nodeSide.close();
    this.managerSide.close();
    await this.#lab[Symbol.asyncDispose]();
    this.#gate.close();
  }

  #tell(message: ExchangeMessage, requestId: string): boolean {
    this.told.push(message);
    const target = { addr: this.#gate.address, nodeId: "mgr1" };
    const openStream = (): Promise<BulkStream> =>
      this.#nodeSide.open(target, "tasks.answer", { requestId }, new AbortController().signal);
    void this.node.serve(message, openStream);
    return true;
  }

  async #serveEngine(
    connection: Duplex,
    engine: (request: EngineRequest) => Promise<void>,
  ): Promise<void> {
    const bytes = new Uint8Array(MAX_HEAD_BYTES);
    for (let held = 0;;) {
      const count = await connection.read(bytes.subarray(held));
      if (count === null) return;
      held += count;
      const head = new TextDecoder("latin1").decode(bytes.subarray(0, held));
      const end = head.indexOf("\r\n\r\n");
      if (end < 0) continue;
      const line = head.slice(0, head.indexOf(" HTTP/1.1"));
      this.requests.push(line);
      const rest = bytes.slice(end + 4, held);
      return await engine({ line, head: head.slice(0, end), rest, connection });
    }
  }
}

const VIEW = {
  get: (table: string, id: string) =>
    table === "task"
      ? (id === "t1" ? { ID: "t1", NodeID: "wrk1" } : undefined)
      : { ID: "wrk1", Spec: {}, Description: { Hostname: "h1" }, Status: { State: "ready" } },
} as unknown as View;

function textAnswer(text: string) {
  return {
    status: 200,
    contentType: "text/plain",
    body: ReadableStream.from([new TextEncoder().encode(text)]),
  };
}

/** A TCP proxy whose connections can be broken. */
class Gate {
  readonly address: string;
  readonly #listener: Deno.TcpListener;
  readonly #open = new Set<Deno.TcpConn>();

  constructor(target: string) {
    this.#listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    this.address = `127.0.0.1:${this.#listener.addr.port}`;
    void this.#accept(Number(target.split(":").at(-1)));
  }

  cut(): void {
    for (const connection of this.#open) {
      try {
        connection.close();
      } catch {
        // Closed already.
      }
    }
    this.#open.clear();
  }

  close(): void {
    this.#listener.close();
    this.cut();
  }

  async #accept(port: number): Promise<void> {
    for await (const near of this.#listener) {
      const far = await Deno.connect({ hostname: "127.0.0.1", port });
      for (const connection of [near, far]) this.#open.add(connection);
      for (const [from, to] of [[near, far], [far, near]] as const) {
        void copy(from, to).catch(() => {});
      }
    }
  }
}

async function copy(from: Deno.TcpConn, to: Deno.TcpConn): Promise<void> {
  const buffer = new Uint8Array(GATE_BYTES);
  for (let count; (count = await from.read(buffer)) !== null;) {
    await writeAll(to, buffer.subarray(0, count));
  }
  await to.closeWrite();
}
