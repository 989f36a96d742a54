/** Puts the managers on machines, and elects a leader as Raft would on the present network. */
import { randomInt } from "@/src/base/random.ts";
import { recordStalls } from "@/src/features/jobs/record_stalls.leader.ts";
import { StandbyNodes } from "@/src/features/stacks/standby/prepare_nodes.leader.ts";
import { runUpdates } from "@/src/features/updates/safe_update/leader/updater.ts";
import { leadVolumes } from "@/src/features/volumes/leader_volumes.leader.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import type { LeaderWork } from "@/src/roles/manager/leader_work.ts";
import { fakeSeal } from "../../../support/fake_seal.ts";
import { Member, type Seat } from "../managers.ts";
import type { Machine, Surroundings } from "./machine.ts";
import { leadBackups } from "@/src/features/backups/leader/leader_backups.ts";

/** Raft notices a lost leader or a lost majority within these times. */
const NOTICE_MS = { least: 1_000, most: 4_000 };

export class Quorum {
  readonly #members = new Map<Machine, Member>();
  readonly #machineOfWork = new WeakMap<LeaderWork, Machine>();
  /** The leader that each manager's process knows. */
  readonly #known = new WeakMap<object, LeaderWork | undefined>();
  #isReviewDue = false;

  constructor(private readonly world: Surroundings) {}

  get managers(): Machine[] {
    return [...this.#members.keys()];
  }

  get leader(): Machine | undefined {
    return this.managers.find((machine) => this.#members.get(machine)!.leading);
  }

  memberOn(machine: Machine): Member | undefined {
    return this.#members.get(machine);
  }

  machineOf(work: LeaderWork): Machine {
    return this.#machineOfWork.get(work)!;
  }

  /** Whether the machine reaches a leader that can commit. */
  hasLeader(machine: Machine): boolean {
    const { leader } = this;
    return leader !== undefined && this.#hears(machine, leader) && this.hasMajority(leader);
  }

  hasMajority(machine: Machine): boolean {
    const heard = this.managers.filter((other) => this.#hears(machine, other));
    return heard.length > this.#members.size / 2;
  }

  #hears(a: Machine, b: Machine): boolean {
    return a.hasAgent && b.hasAgent && this.world.reaches(a, b);
  }

  add(machine: Machine): void {
    const member = new Member(this.world.managers, () => this.#seatOn(machine));
    this.#members.set(machine, member);
    this.world.managers.members.push(member);
    this.review();
  }

  remove(machine: Machine): void {
    const { members } = this.world.managers;
    const member = this.#members.get(machine);
    if (member) members.splice(members.indexOf(member), 1);
    this.#members.delete(machine);
    this.review();
  }

  #seatOn(machine: Machine): Seat {
    const { world } = this;
    return {
      id: machine.id,
      clock: machine.clock,
      outages: machine.outages,
      hasMajority: () => this.hasMajority(machine),
      lead: leadFeatures,
      machineAnswers: (probe, signal) => world.probe(machine, probe, signal),
    };
  }

  /** Gives the committed entries to the managers that reach the leader. Call it before a fault. */
  replicate(): void {
    for (const [machine, member] of this.#members) if (this.hasLeader(machine)) member.catchUp();
  }

  async depose(machine: Machine): Promise<void> {
    await this.#members.get(machine)?.lose(false);
  }

  /** Call this after each change of the machines or the network. */
  review(): void {
    const { time, random } = this.world;
    if (this.#isReviewDue) return;
    this.#isReviewDue = true;
    time.after(NOTICE_MS.least + random.float() * (NOTICE_MS.most - NOTICE_MS.least), () => {
      this.#isReviewDue = false;
      void this.#elect();
    });
  }

  async #elect(): Promise<void> {
    const old = this.leader;
    if (old && !this.hasMajority(old)) await this.depose(old);
    const candidates = this.managers.filter((machine) => this.hasMajority(machine));
    if (!this.leader && candidates.length > 0) {
      this.#lead(candidates[randomInt(this.world.random, candidates.length)]!);
    }
    for (const machine of this.managers) this.#tellLeader(machine);
  }

  #lead(machine: Machine): void {
    const member = this.#members.get(machine)!;
    this.world.trace(`${machine.name} leads`);
    member.lead();
    this.#machineOfWork.set(member.work!, machine);
    this.#known.set(machine.outages, member.work);
    machine.node.leaveLeader();
  }

  #tellLeader(machine: Machine): void {
    const work = this.hasLeader(machine) ? this.world.managers.work : undefined;
    if (this.#known.get(machine.outages) === work) return;
    this.#known.set(machine.outages, work);
    machine.outages.noteChange({ hasLeader: work !== undefined });
    if (work && machine.node.assignedBy !== work) machine.node.leaveLeader();
  }
}

function leadFeatures(leader: Leader): void {
  const { group } = leader;
  leadVolumes(leader);
  leadBackups(leader, { seal: fakeSeal });
  new StandbyNodes(leader).start(group.signal);
  runUpdates(leader, group.signal);
  group.go("stalled jobs", (signal) => recordStalls(leader, signal));
}
