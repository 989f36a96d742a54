import { type Clock, sleep } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { silentLogger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import type { NodeStop } from "@/src/model/data/planned_stop.ts";
import { removedSentence } from "@/src/model/nodes/node_removal.ts";
import { modeOf } from "@/src/model/services/service.ts";
import type { FromAgent, FromDispatcher } from "@/src/model/calls/session.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { Agent } from "@/src/roles/agent/agent.ts";
import type { AgentOptions } from "@/src/roles/agent/agent_options.ts";
import type { OpenSession } from "@/src/roles/agent/agent_ports.ts";
import { MemoryTaskStore } from "@/src/roles/agent/task_store.ts";
import type { BulkStream } from "@/src/roles/bulk_streams.ts";
import type { LeaderWork } from "@/src/roles/manager/leader_work.ts";
import { FakeExecutor } from "../../support/fake_executor.ts";
import { link } from "./link.ts";

/** The longest time to fetch an image, or to start or stop a program. */
const MAX_PREPARE_MS = 2_000;
const MAX_START_MS = 1_000;
const MAX_STOP_MS = 3_000;
/** The maximum time until a crashing program exits or a job completes. */
const MAX_LIFE_MS = 5_000;

/**
 * Controls simulated failures. Tasks that use the image `bad` or `crash` fail while `calm` is
 * false.
 */
export interface Weather {
  calm: boolean;
  /** For benchmarks: preparing, starting and stopping programs takes no time. */
  readonly instant?: boolean;
}

/** What a node needs from the managers. */
interface Managers {
  /** The state after the committed entries. */
  readonly truth: View;
  /** The leader's work; undefined while no manager leads. */
  readonly work: LeaderWork | undefined;
}

/**
 * A machine with the real agent, a fake engine and a connection to the managers. Programs and
 * stored tasks outlive the agent.
 */
export class SimNode {
  readonly id: string;
  readonly executor: FakeExecutor;
  /** Whether the machine can reach the managers. */
  connected = true;
  /** The leader's work from which the agent last got assignments. */
  assignedBy: LeaderWork | undefined;
  #store = new MemoryTaskStore();
  readonly #clock: Clock;
  readonly #linkClock: Clock;
  readonly #random: SeededRandom;
  readonly #managers: Managers;
  readonly #parts: Partial<AgentOptions>;
  readonly #address: string;
  readonly #reaches: (work: LeaderWork) => boolean;
  #closeSession: () => void = () => {};
  #agent: Agent | undefined;
  #busy: Promise<void> = Promise.resolve();

  constructor(
    id: string,
    options: {
      clock: Clock;
      /** Times the messages of the connection; the default is `clock`. */
      linkClock?: Clock;
      random: SeededRandom;
      managers: Managers;
      weather: Weather;
      /** The machine's IP address. */
      address?: string;
      /** Whether the network has a path to this leader's machine. By default it has. */
      reaches?: (work: LeaderWork) => boolean;
      /** The engine of a machine that was a node before. */
      executor?: FakeExecutor;
      /** More parts of the agent, such as its answers about volumes. */
      parts?: Partial<AgentOptions>;
    },
  ) {
    const { clock, random, managers, weather } = options;
    this.id = id;
    this.#clock = clock;
    this.#linkClock = options.linkClock ?? clock;
    this.#random = random;
    this.#managers = managers;
    this.#address = options.address ?? "10.0.0.1";
    this.#parts = options.parts ?? {};
    this.#reaches = (work) => this.connected && (options.reaches?.(work) ?? true);
    const executor = this.executor = options.executor ?? new FakeExecutor();
    executor.description = {
      Hostname: id,
      Platform: { OS: "linux", Architecture: "x86_64" },
      Resources: { NanoCPUs: 4e9, MemoryBytes: 8 * 1024 ** 3 },
    };
    const pause = async (ms: number, signal: AbortSignal) => {
      if (!weather.instant) await sleep(clock, random.float() * ms, signal);
    };
    executor.beforePrepare = async (task, signal) => {
      await pause(MAX_PREPARE_MS, signal);
      if (imageOf(task) === "bad" && !weather.calm) throw new Error("No such image: bad");
    };
    executor.beforeStart = async (task, signal) => {
      await pause(MAX_START_MS, signal);
      const job = isJob(task, managers);
      const crash = imageOf(task) === "crash" && !weather.calm;
      if (!job && !crash) return;
      clock.after(
        1 + random.float() * MAX_LIFE_MS,
        () => executor.end(task.ID, { code: crash ? 1 : 0 }),
      );
    };
    executor.beforeStop = (_task, signal) => pause(MAX_STOP_MS, signal);
  }

  get running(): boolean {
    return this.#agent !== undefined;
  }

  /** Undefined while the agent does not run. */
  get agent(): Agent | undefined {
    return this.#agent;
  }

  /** Ends the session, as a manager's own agent does when Raft has elected another leader. */
  leaveLeader(): void {
    this.#closeSession();
  }

  start(): void {
    this.#busy = this.#busy.then(async () => {
      if (this.#agent) return;
      const agent = new Agent({
        transport: { open: (signal) => this.#open(signal) },
        executor: this.executor,
        store: this.#store,
        clock: this.#clock,
        random: new SeededRandom(this.#random.uint32()),
        logger: silentLogger,
        onSession: () => {},
        ...this.#parts,
      });
      this.#agent = agent;
      await agent.start();
    });
  }

  /** Lets the agent announce its end, as at SIGTERM. Call {@link stop} afterwards. */
  async prepareStop(stop: NodeStop): Promise<void> {
    await this.#agent?.prepareStop(stop);
  }

  /** Stops the agent. Its programs keep running unless `powerLoss` is set. */
  stop(powerLoss = false): void {
    this.#busy = this.#busy.then(async () => {
      const agent = this.#agent;
      this.#agent = undefined;
      await agent?.stop();
      if (!powerLoss) return;
      for (const id of this.executor.running()) this.executor.end(id, { code: 137 });
    });
  }

  /** Loses the stored tasks. The agent must not run. */
  forgetTasks(): void {
    this.#store = new MemoryTaskStore();
  }

  async settled(): Promise<void> {
    await this.#busy;
  }

  async #open(signal: AbortSignal): Promise<OpenSession> {
    await sleep(this.#clock, 1 + this.#random.float() * 20, signal);
    const { work } = this.#managers;
    if (!work || !this.#reaches(work)) {
      throw new FleetError("unavailable", "no leader can be reached");
    }
    if (this.#parts.leases && !this.#managers.truth.get("node", this.id)) {
      throw new FleetError("forbidden", removedSentence(this.id));
    }
    const ends = link(this.#linkClock, this.#random, this.id, () => this.#reaches(work));
    this.#closeSession = () => ends.agent.cancel();
    ends.agent.onMessage = (message) => {
      if ((message as FromDispatcher).type === "assignments") this.assignedBy = work;
    };
    const context = {
      route: "dispatcher.session",
      peer: ends.manager.peer,
      remoteAddress: `${this.#address}:1`,
      signal: ends.manager.signal,
    };
    work.serveSession(ends.manager, context).then(
      () => ends.manager.cancel(),
      () => ends.manager.cancel(),
    );
    return {
      send: (message: FromAgent) => ends.agent.send(message),
      messages: ends.agent as AsyncIterable<FromDispatcher>,
      openExchange: (requestId) => this.#openExchange(work, requestId),
      close: () => ends.agent.cancel(),
    };
  }

  async #openExchange(work: LeaderWork, requestId: string): Promise<BulkStream> {
    if (!this.#reaches(work) || work !== this.#managers.work) {
      throw new FleetError("unavailable", "the leader cannot be reached");
    }
    const reachable = () => this.#reaches(work);
    const { agent, manager } = link(this.#linkClock, this.#random, this.id, reachable);
    manager.meta = { requestId };
    const { peer, signal } = manager;
    const close = () => manager.cancel();
    work.serveExchange(manager, { route: "exchange", peer, remoteAddress: "10.0.0.1:1", signal })
      .then(close, close);
    return { stream: agent, release: () => agent.cancel() };
  }
}

function imageOf(task: Task): string {
  return (task.Spec.ContainerSpec?.Image ?? "").split(":")[0]!;
}

function isJob(task: Task, managers: Managers): boolean {
  const service = managers.truth.get("service", task.ServiceID ?? "");
  return service !== undefined && modeOf(service.Spec).endsWith("-job");
}
