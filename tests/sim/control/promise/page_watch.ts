/**
 * Looks at the dashboard of each manager throughout a run. The page must say what `fleet status`
 * says, keep the times that it names, and offer only actions that the leader accepts.
 */
import { toChildArray, type VNode } from "preact";
import { statusScreen } from "@/cli/status/screen.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { perform } from "@/src/core/control/perform.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { AppStatus, ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { clusterStatus } from "@/src/features/stacks/status/core/cluster_status.ts";
import { standbyReport } from "@/src/features/stacks/status/notes.model.ts";
import { failoverPlan } from "@/src/features/volumes/standby/core/failover_plans.ts";
import type { Action } from "@/src/model/app_verdict.ts";
import { inLocalTime } from "@/ui/format.ts";
import { ActionButtons, statusFacts } from "@/ui/parts/app_status.tsx";
import type { Machine } from "./machine.ts";
import type { Person } from "./person.ts";
import type { World } from "./world.ts";

const LOOK_EVERY_MS = 5_000;
const WIDE = 10_000;

/** A part of the page, without its markup. */
interface Drawn {
  readonly texts: string[];
  readonly actions: Action[];
}

export class PageWatch {
  /** The labels of the actions that were offered, and `countdown` if a time was named. */
  readonly seen = new Set<string>();
  /** By app, the earliest time that the leader's page has named for the present failover. */
  readonly #dueMs = new Map<string, number>();
  readonly #world: World;

  constructor(private readonly person: Person) {
    this.#world = person.world;
    this.#lookLater();
  }

  #lookLater(): void {
    this.#world.time.after(LOOK_EVERY_MS, () => {
      const { quorum } = this.#world;
      const { leader } = quorum;
      if (!leader || !quorum.hasLeader(leader)) this.#dueMs.clear();
      for (const machine of quorum.managers) {
        // A follower of the leader shows the same page.
        if (machine === leader || (machine.hasAgent && !quorum.hasLeader(machine))) {
          this.#look(machine);
        }
      }
      this.#lookLater();
    });
  }

  #look(machine: Machine): void {
    const { quorum } = this.#world;
    const { store, clock } = quorum.memberOn(machine)!;
    const HasLeader = quorum.hasLeader(machine);
    const heard = this.person.terminal.managersSeenBy(machine);
    const managers = { ...heard, selfId: machine.id, stale: !HasLeader };
    const status = { ...clusterStatus(store, clock.now(), managers), HasLeader };
    const { Problems } = listProblems(store, clock.now(), managers);
    const actions = Problems.filter(({ Severity }) => Severity !== "notice")
      .flatMap(({ Actions = [] }) => Actions);
    for (const app of status.Apps) {
      for (const isDetailed of [false, true]) {
        actions.push(...this.#compareWords(status, app, isDetailed));
      }
      this.#checkStandby(status, app);
      if (HasLeader) this.#checkCountdown(app);
    }
    for (const action of actions.filter(({ Role }) => Role !== "viewer")) {
      this.seen.add(action.Label);
      const refusal = HasLeader ? refusalOf(this.#world, clock.now(), action) : "no leader";
      if (refusal) this.#world.fail(`"${action.Label}" (${action.Page}) is refused: ${refusal}`);
    }
  }

  /** Returns the actions among the app's facts. */
  #compareWords(cluster: ClusterStatus, app: AppStatus, isDetailed: boolean): Action[] {
    const screen = statusScreen({ ...cluster, Apps: [app] }, { width: WIDE, isDetailed })
      .map((line) => line.map((piece) => typeof piece === "string" ? piece : piece.text).join(""));
    const row = screen.find((line) => line.startsWith(`${app.Name} `))!;
    const notes = screen.filter((line) => line.startsWith("  ")).map((line) => inLocalTime(line));
    const { "Last backup": backup, ...facts } = statusFacts({ app, cluster }, isDetailed);
    const { texts, actions } = drawn(Object.values(facts));
    const isSame = row.includes(drawn(backup).texts.join()) && texts.length === notes.length &&
      texts.every((text) => notes.some((note) => note.endsWith(text)));
    if (!isSame) this.#world.fail(`the page says ${texts}, and fleet status ${row} ${notes}`);
    return actions;
  }

  #checkStandby(status: ClusterStatus, app: AppStatus): void {
    const { tone, text, details } = standbyReport(app, status);
    const words = [text, ...details].join(" ");
    const [worst] = app.IfMachineDies;
    const fail = (why: string) => this.#world.fail(`the standby's card ${why}: ${words}`);
    const isLost = ({ Name, State }: ClusterStatus["Machines"][number]) =>
      app.Machines.every((name) => name === Name) && (State === "down" || State === "silent");
    const hasLostMachine = app.Machines.length > 0 && status.Machines.some(isLost);
    if (hasLostMachine && (tone === "ok" || words.includes("copied every"))) fail("misses a loss");
    const obstacle = worst?.Kind === "stays-down" ? worst.Obstacle.Kind : undefined;
    if (obstacle === "no-majority" && /by itself|stack failover/.test(words)) {
      fail("promises a failover without a majority");
    }
    const { Failover } = app.Standby.State === "ready" ? app.Standby : {};
    const hasTwoTimes = worst?.Kind === "fails-over" && Failover?.Kind === "automatic" &&
      worst.AfterMs !== Failover.AfterMs;
    if (hasTwoTimes) fail(`differs from the status (${worst.AfterMs} ms)`);
  }

  #checkCountdown({ Name, Standby }: AppStatus): void {
    const { time, options } = this.#world;
    const inMs = Standby.State === "ready" ? Standby.Loss?.StartsInMs : undefined;
    if (inMs === undefined || options.hasWrongClocks) return void this.#dueMs.delete(Name);
    this.seen.add("countdown");
    const dueMs = this.#dueMs.get(Name) ?? time.now() + inMs;
    this.#dueMs.set(Name, dueMs);
    if (time.now() > dueMs) this.#world.fail(`the failover of ${Name} is later than the page said`);
  }
}

/** Runs the components, none of which has a state. */
function drawn(part: unknown, found: Drawn = { texts: [], actions: [] }): Drawn {
  for (const child of toChildArray(part as VNode)) {
    if (typeof child !== "object") {
      found.texts.push(`${child}`.replaceAll("\u00a0", " "));
      continue;
    }
    const { type, props } = child as VNode<{ of?: Action[] }>;
    if (type === ActionButtons as unknown) found.actions.push(...props.of!);
    else if (typeof type === "string") drawn(props.children, found);
    else drawn((type as (props: object) => unknown)(props), found);
  }
  return found;
}

/** Does what the action's dialog does, in a transaction that is dropped. */
function refusalOf(world: World, nowMs: number, { Page }: Action): string | undefined {
  const tx = new Transaction(world.managers.truth, nowMs);
  const managers = world.quorum.managers.map(({ id, hasAgent }) => (
    { nodeId: id, addr: "", voter: true, reachable: hasAgent }
  ));
  const context = { tx, nowMs, newId: () => "id", managers } as unknown as ControlContext;
  const [, page, name = "", dialog = "", target = ""] = Page.split("/");
  const changeNode = (change: object) => {
    const { Version, Spec } = tx.get("node", name)!;
    const spec = { ...Spec, ...change };
    perform(context, "node.update", { id: name, version: Version.Index, spec });
  };
  try {
    if (page === "stacks") perform(context, "failover.dismiss", { name: dialog });
    else if (dialog === "move") perform(context, "stack.move", { name, to: target });
    else if (dialog === "remove") perform(context, "node.remove", { id: name, force: false });
    else if (dialog === "cancel") {
      perform(context, "job.cancel", { name, of: "stack", kinds: ["update", "rollback"] });
    } else if (dialog === "demote") changeNode({ Role: "worker" });
    else if (dialog === "activate") changeNode({ Availability: "active" });
    else if (page === "service" && dialog === "rollback") {
      const { Version, Spec: spec } = tx.get("service", name)!;
      const args = { id: name, version: Version.Index, spec, rollback: "previous" } as const;
      perform(context, "service.update", args);
    } else if (dialog === "failover") {
      const plan = failoverPlan(tx, name, { nowMs, silent: [] });
      if (plan.Kind !== "from-copies") return JSON.stringify(plan);
    } else if (!FORMS.includes(dialog)) return "the simulation does not know it";
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    return error.message;
  }
  return undefined;
}

/** The dialogs in which a person first chooses or types something. */
const FORMS = ["change", "edit", "restore", "update-settings"];
