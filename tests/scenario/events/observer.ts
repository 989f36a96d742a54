/** What a person sees of a cluster in virtual time: the phone, two commands and the dashboard. */
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { NOW, runFleet } from "@/cli/testing/fake_environment.ts";
import { Group } from "@/src/base/group.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import type { MemoryStore } from "@/src/core/store/memory_store.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Message } from "@/src/features/notifications/core/message.ts";
import { Notifier, type Send } from "@/src/features/notifications/notifier.leader.ts";
import { LeaderWatch } from "@/src/features/notifications/leader_watch.node.ts";
import { hasOutage, headlineOf, isNamed, stepBeyondList, stepText } from "@/src/model/app_words.ts";
import { managerCounts, type Managers } from "@/src/model/cluster/tolerance.ts";
import type { ProblemList } from "@/src/model/problem.ts";
import { appState } from "@/ui/apps.ts";
import { needsAttention } from "@/ui/attention.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { api } from "../cluster_api.ts";

/** A cluster of the scenario tests. */
export interface Scene {
  readonly store: MemoryStore;
  write(change: (tx: Transaction) => void): unknown;
  nowMs(): number;
  /** Lets {@link STEP_MS} pass. */
  step(): Promise<void>;
}

export const STEP_MS = 10_000;

const HEALTH = {
  Version: "1.2.3",
  TimeMs: NOW,
  Engine: { Version: "28.5", Problem: "" },
  Overlay: "",
  Kernel: { ipForwarding: true },
  Disks: [],
  Mtu: 1500,
  CertificateUntilMs: NOW + 30 * 86_400_000,
  Trial: false,
  RolledBack: "",
};

/** Watches from the manager `selfId`, with the real notifier, routes and command line. */
export class Observer implements AsyncDisposable {
  /** The managers that do not answer, besides those that are marked as down. */
  readonly silentIds = new Set<string>();
  /** The end of the log of every container. */
  log = "";
  readonly messages: Message[] = [];
  readonly #clock: ManualClock;
  readonly #group = new Group();
  readonly #watch: LeaderWatch;
  readonly #api: ReturnType<typeof api>;
  readonly #agent = new FakeAgent(({ path }) => this.#answer(path));

  constructor(readonly scene: Scene, readonly selfId: string) {
    const { store } = scene;
    const clock = this.#clock = new ManualClock(scene.nowMs());
    const send: Send = async (_, message) => void this.messages.push(message);
    const Spec = { Name: "phone", Kind: "ntfy" } as const;
    scene.write((tx) => tx.create("channel", { ID: "phone", Spec, Open: [], Outbox: [] }));
    new Notifier({
      group: this.#group,
      store,
      clock,
      send,
      nodeId: selfId,
      logger: silentLogger,
      managers: () => this.#managers(),
      writer: { write: async (change: (tx: Transaction) => void) => scene.write(change) } as never,
      ask: async () => resultLines(async () => this.log),
    }).start();
    const manager = () => (
      { view: store, nodeId: selfId, hasLeader: this.#hasLeader(), ...this.#managers() }
    );
    this.#watch = new LeaderWatch({ clock, send, manager });
    void this.#watch.start();
    this.#api = api({
      backend: {
        read: async (look) => ({ value: look(store, scene.nowMs()), stale: !this.#hasLeader() }),
        managersHeard: async () => ({ leaderId: selfId, ...this.#managers() }) as never,
      },
    });
  }

  async pass(minutes: number): Promise<void> {
    for (let ms = 0; ms < minutes * 60_000; ms += STEP_MS) {
      // Without a quorum nothing leads, and the store stands still.
      if (this.#hasLeader()) await this.scene.step();
      else await this.#group.stop();
      await this.#clock.advance(STEP_MS);
    }
  }

  /** All four outputs, with the messages since the last call. */
  async outputs(): Promise<string> {
    const phone = this.messages.splice(0).map(({ title, text }) => `[${title}]\n${text}\n`);
    const sections = {
      "notifications": phone.join("\n") || "none\n",
      "fleet status": await this.fleet("status"),
      "fleet doctor": await this.fleet("doctor"),
      "dashboard": dashboardText(await (await this.#get("/fleet/problems")).json()),
    };
    return Object.entries(sections).map(([name, text]) => `--- ${name}\n${text}`).join("\n");
  }

  /** The output on a terminal of 80 columns. */
  async fleet(line: string): Promise<string> {
    const options = { host: this.#agent.host, isTTY: true, variables: { NO_COLOR: "1" } };
    return (await runFleet(line.split(" "), options)).out;
  }

  #managers(): Pick<Managers, "managers"> {
    const nodes = [...this.scene.store.all("node")].filter(({ Role }) => Role === "manager");
    return {
      managers: nodes.map(({ ID, Status }) => ({
        nodeId: ID,
        addr: "",
        voter: true,
        reachable: Status.State !== "down" && !this.silentIds.has(ID),
      })),
    };
  }

  #hasLeader(): boolean {
    const { managers } = this.#managers();
    return managers.filter(({ reachable }) => reachable).length > managers.length / 2;
  }

  #get(path: string): Promise<Response> {
    return this.#api.app(new Request(`http://fleet${path}`));
  }

  /** No engine runs here, so the probes of a checkup add nothing to the list. */
  #answer(path: string): unknown {
    const Name = this.scene.store.get("node", this.selfId)!.Description!.Hostname;
    const Swarm = { LocalNodeState: "active", ControlAvailable: true, NodeID: this.selfId };
    if (path === "/info") return { Name, Swarm };
    if (path === "/fleet/info") return managerCounts(this.#managers());
    if (path === "/fleet/self/health") return HEALTH;
    return this.#get(path === "/fleet/checkup" ? "/fleet/problems" : path);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#group.stop();
    await this.#watch.close();
    await this.#agent[Symbol.asyncDispose]();
  }
}

/** The lines of "Needs attention" in their order, and the badge of each card. */
function dashboardText({ Problems, Apps = [] }: ProblemList): string {
  const lines = needsAttention(Problems).flatMap(({ problems, actions }) => {
    const apps = Apps.filter(({ Problems: [first] }) =>
      first && problems.some((problem) => isNamed(problem, first))
    );
    const headline = headlineOf(apps.filter(hasOutage));
    const subjects = problems.map(({ Subject }) => Subject).join(", ");
    const steps = new Set(
      apps.flatMap(({ Next }) => stepBeyondList(Next) ?? []).map((step) => `  ${stepText(step)}`),
    );
    const buttons = [...new Set(actions.map(({ Label }) => ` [${Label}]`))].join("");
    return [
      `${headline && `${headline}: `}${problems[0]!.Title} (${subjects})${buttons}`,
      ...steps,
    ];
  });
  const cards = Apps.map((app) => `card ${app.Name}: ${appState(app).label}`);
  return [...lines, ...cards].join("\n") + "\n";
}
