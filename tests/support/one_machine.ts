import * as crypto from "@/src/adapters/crypto/certificates.ts";
import { stateFiles } from "@/src/adapters/host/data_directory.ts";
import { DataKeys } from "@/src/adapters/host/data_keys.ts";
import { SealableFiles } from "@/src/adapters/host/sealable_files.ts";
import { RaftLogStore } from "@/src/adapters/sqlite/raft_log_store.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { LogLevel } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { formatJoinToken } from "@/src/core/pki/join_token.ts";
import type { Role } from "@/src/model/nodes/node.ts";
import type { RouteTable, RpcCaller } from "@/src/model/calls/rpc.ts";
import type { IssueReply } from "@/src/roles/manager/certificate_authority.ts";
import { FleetNode } from "@/src/roles/node/fleet_node.ts";
import type { AgentHost, FleetNodeOptions } from "@/src/roles/node/node_options.ts";
import type { NodeNetwork, Trust } from "@/src/roles/node/ports.ts";
import { ManualClock } from "./manual_clock.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { accounts } from "@/src/features/accounts/feature.ts";
import type { Host } from "@/src/features/node_part.ts";
import { Faults } from "@/src/base/faults.ts";

const DAY_MS = 86_400_000;
/** The address of another cluster's manager. This manager lets any node join. */
export const MANAGER_ELSEWHERE = "10.0.0.9:2377";
/** {@link OneMachine.settled} fails after this many steps of 10 virtual milliseconds. */
const MAX_STEPS = 2_000;

/** The error that is thrown when the disk is full. */
export const FULL = new FleetError("unavailable", "no space left for raft.db: free some space");

/**
 * A single node that runs on virtual time. A test can start and stop the node. Only its data
 * directory (files, keys, log) is real. The simulated network also has a manager of another
 * cluster, so that the node can join that cluster.
 */
export class OneMachine {
  readonly clock = new ManualClock();
  readonly faults = new Faults(this.clock);
  readonly folder: string;
  address = "10.0.0.1";
  /** A second address of this node, outside the managers' network. */
  otherAddress: string | undefined;
  /** The address that this node gave to the other cluster when it became a manager there. */
  managerAddress: string | undefined;
  readonly lines: { level: LogLevel; message: string }[] = [];
  /** Errors to simulate. */
  readonly trouble = {
    /** Thrown when a log is opened. */
    open: undefined as Error | undefined,
    /** Thrown when a log is written. */
    write: undefined as Error | undefined,
    /** The name of a state file. Any write to that file throws {@link FULL}. */
    file: "",
    /** Thrown when the agent starts. */
    agent: undefined as Error | undefined,
    removeTasks: undefined as Error | undefined,
    stopAgent: undefined as Error | undefined,
  };
  checkEngine: () => Promise<void> = () => Promise.resolve();
  /** Resolves when the agent has opened its first session. */
  registered: Promise<void> = Promise.resolve();
  /** The `AgentHost` that was passed to the most recently started agent. */
  agentHost: AgentHost | undefined;
  role: Role = "worker";
  /** Delivers a datagram; undefined while the node does not listen. */
  hear: ((text: string, sender: string) => Promise<void>) | undefined;
  /**
   * If set, authenticated calls go to this node's own manager routes instead of to the other
   * cluster's manager.
   */
  callsItself = false;
  readonly #routes = new Map<string, Parameters<RouteTable["route"]>[2]>();
  /** The route of every call made so far, in order. */
  readonly calls: string[] = [];
  readonly #trust: Trust = {
    ...crypto,
    verify: crypto.verifyCertificate,
    equal: crypto.equalTexts,
  };
  readonly #root = this.#trust.createRootCa(this.clock.now());
  readonly #random = new SeededRandom(7);

  constructor(folder: string) {
    this.folder = folder;
  }

  get token(): string {
    return formatJoinToken(this.#trust.caDigest(this.#root.certPem), new Uint8Array(16));
  }

  path = (name: string) => `${this.folder}/${name}`;

  /**
   * Maps each file name in the data directory to the file's content in base64. Excludes SQLite's
   * temporary files.
   */
  files(): Record<string, string> {
    const found = [...Deno.readDirSync(this.folder)].map(({ name }) => name)
      .filter((name) => !/-(wal|shm)$/.test(name)).sort();
    return Object.fromEntries(
      found.map((name) => [name, Deno.readFileSync(this.path(name)).toBase64()]),
    );
  }

  /** Advances the time until `promise` is settled. */
  async settled<T>(promise: Promise<T>): Promise<T> {
    let over = false;
    const watched = promise.finally(() => over = true);
    watched.catch(() => {});
    for (let i = 0; i < MAX_STEPS && !over; i++) {
      // Yield to the real event loop, because file operations complete in real time, not in virtual
      // time.
      await new Promise((resolve) => setImmediate(resolve));
      await this.clock.advance(10);
    }
    if (!over) throw new Error("the promise does not settle");
    return await watched;
  }

  /** Creates and starts the node, as a new process of the agent would. */
  async boot(): Promise<FleetNode> {
    const node = this.create();
    await this.settled(node.start());
    return node;
  }

  /** Creates the node without starting it. Its API already responds to requests. */
  create(): FleetNode {
    const { clock, trouble } = this;
    const plain = stateFiles(this.folder);
    const files = new SealableFiles({
      ...plain,
      write: (name, text) => {
        if (name === trouble.file) throw FULL;
        plain.write(name, text);
      },
    });
    const logger = {
      log: (level: LogLevel, message: string) => void this.lines.push({ level, message }),
      with: () => logger,
      faults: this.faults,
    };
    const path = this.path("raft.db");
    const keys = new DataKeys({ files, paths: [path], exists: existsSync, logger });
    const options: Partial<FleetNodeOptions> = {
      build: { version: "0.0.1" } as FleetNodeOptions["build"],
      files,
      lock: files,
      rotateDataKey: () => keys.rotate(),
      trust: this.#trust,
      externalCa: () => ({}) as never,
      network: this.#network(),
      datagrams: {
        listen: (_at, onText, signal) => {
          this.hear = onText;
          signal.addEventListener("abort", () => this.hear = undefined);
          return new Promise(() => {});
        },
        send: () => Promise.resolve(),
      },
      interfaces: {
        list: () => [
          { name: "eth0", address: this.address },
          ...(this.otherAddress ? [{ name: "eth1", address: this.otherAddress }] : []),
        ],
        towards: () => Promise.resolve(this.address),
      },
      clock,
      random: this.#random,
      logger,
      defer: (fn) => queueMicrotask(fn),
      tickMs: 100,
      listenAddr: "",
      openLog: (fresh) => {
        if (trouble.open) throw trouble.open;
        const log = fresh
          ? RaftLogStore.create(path, keys.keys())
          : RaftLogStore.open(path, keys.keys());
        const append = log.append.bind(log);
        log.append = (batch) => {
          if (trouble.write) throw trouble.write;
          append(batch);
        };
        return log as ReturnType<FleetNodeOptions["openLog"]>;
      },
      wipeLog: () => RaftLogStore.remove(path),
      openTransport: () => ({
        send: () => {},
        setPeers: () => {},
        connected: () => false,
        close: () => {},
      }),
      features: FEATURES,
      findPerson: (proof) => own.find(proof),
      registerTransport: () => {},
      startLeaderWork: () => ({}) as never,
      startAgent: (host) => {
        if (trouble.agent) return Promise.reject(trouble.agent);
        this.agentHost = host;
        return Promise.resolve({
          registered: this.registered,
          stop: () => trouble.stopAgent ? Promise.reject(trouble.stopAgent) : Promise.resolve(),
          attached: () => Promise.resolve([]),
          removeTasks: () =>
            trouble.removeTasks ? Promise.reject(trouble.removeTasks) : Promise.resolve(),
        });
      },
      checkEngine: () => this.checkEngine(),
      onFatal: (error) => {
        throw error;
      },
    };
    const node = new FleetNode(options as FleetNodeOptions);
    const own = accounts.open!({ node } as Host, () => {
      throw new Error("accounts builds on no other feature");
    });
    return node;
  }

  #network(): NodeNetwork {
    const caller = () =>
      ({
        call: (route: string, body: { csr: string; addr: string }) =>
          Promise.resolve(this.#answer(route, body)),
        peer: { role: "manager", nodeId: "m9", clusterId: "c9" },
        close: () => {},
      }) as unknown as RpcCaller;
    return {
      listen: ({ address, register }) => {
        this.#routes.clear();
        register({
          route: (name, _options, handler) => void this.#routes.set(name, handler),
          streamRoute: () => {},
        });
        return Promise.resolve({
          address,
          closeConnectionsOf: () => {},
          closeRefusedOf: () => {},
          close: () => Promise.resolve(),
        });
      },
      dialer: (credentials) => ({
        connect: () =>
          Promise.resolve(this.callsItself ? this.#own(credentials.current().certPem) : caller()),
      }),
      dialAnonymously: () => Promise.resolve(caller()),
    };
  }

  /** A connection to this node itself, made with the certificate `certPem`. */
  #own(certPem: string): RpcCaller {
    const peer = this.#trust.inspect(certPem);
    const call = (route: string, body: unknown) => {
      this.calls.push(route);
      const handler = this.#routes.get(route);
      if (!handler) return Promise.reject(new Error(`no manager answers ${route}`));
      const { signal } = new AbortController();
      return handler(body, { route, peer, remoteAddress: "10.0.0.1:5", signal });
    };
    return { call, close: () => {} } as unknown as RpcCaller;
  }

  /** Answers a call on behalf of the other cluster's simulated manager. */
  #answer(route: string, { csr, addr }: { csr: string; addr: string }): unknown {
    this.calls.push(route);
    switch (route) {
      case "ca.root":
        return { caPem: this.#root.certPem, nowMs: this.clock.now() };
      case "ca.issue":
        return this.#sign(csr);
      case "cluster.leader":
        return { nodeId: "m9", addr: MANAGER_ELSEWHERE };
      case "raft.join":
        this.managerAddress = addr;
        return { managers: [{ nodeId: "m9", addr: MANAGER_ELSEWHERE }], joinedIndex: 5 };
    }
    throw new Error(`no manager answers ${route}`);
  }

  #sign(csrPem: string): IssueReply {
    const names = { nodeId: "n1", clusterId: "c9", role: this.role };
    const { certPem } = this.#trust.issue({
      ...names,
      caCertPem: this.#root.certPem,
      caKeyPem: this.#root.keyPem,
      csrPem,
      nowMs: this.clock.now(),
      validityMs: 90 * DAY_MS,
    });
    return { ...names, certPem, caPem: this.#root.certPem };
  }
}

function existsSync(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}

/** Calls `run` with a {@link OneMachine}, and removes its data directory afterwards. */
export async function withMachine(run: (machine: OneMachine) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "fleet_node_test_" });
  try {
    await run(new OneMachine(folder));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}
