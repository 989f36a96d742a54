import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { claimPacket, type Heard, heardIn, hearsayPacket, probePacket } from "./core/arp.ts";
import { NodeAddresses } from "./node_addresses.node.ts";

const ADDRESS = "192.168.1.250";

/** Three machines whose ticks coincide, which is the hardest case. The last holds the address. */
class Switch {
  readonly clock = new ManualClock();
  readonly random = new SeededRandom(1);
  readonly machines = [1, 2, 3].map((n) => new Machine(n, this));
  loss = 0;
  takes = 0;
  hearsays = 0;
  /** Two machines that do not hear each other. */
  apart: readonly Machine[] = [];

  static async settled(): Promise<{ lan: Switch; holder: Machine }> {
    const lan = new Switch();
    for (const machine of lan.machines.toReversed()) {
      machine.tell();
      assert.equal(await lan.holdersAfter(4_000), "3");
    }
    return { lan, holder: lan.machines[2]! };
  }

  passes = (a: Machine, b: Machine) =>
    a !== b && !a.isCut && !b.isCut && !(this.apart.includes(a) && this.apart.includes(b)) &&
    this.random.float() >= this.loss;

  async holdersAfter(ms: number): Promise<string> {
    await this.clock.advance(ms);
    return this.machines.filter(({ has }) => has).map(({ n }) => n).join();
  }
}

class Machine {
  has = false;
  isCut = false;
  hasLink = true;
  hasProxy = true;
  hasEngine = true;
  served: string[] = [];
  contact: "session" | "none" | "removed" = "session";
  readonly inbox: Heard[] = [];
  readonly mac: string;
  readonly addresses: NodeAddresses;

  constructor(readonly n: number, lan: Switch) {
    const mac = this.mac = `02:00:00:00:00:0${n}`;
    const reached = () => lan.machines.filter((other) => lan.passes(this, other));
    const broadcast = (packet: Uint8Array) => {
      const heard = heardIn(packet, ADDRESS)!;
      // A card drops hearsay about itself.
      const hearers = reached().filter((other) => other.mac !== heard.mac);
      for (const other of hearers) lan.clock.after(1, () => other.inbox.push(heard));
    };
    this.addresses = new NodeAddresses({
      clock: lan.clock,
      logger: silentLogger,
      contact: () => this.contact,
      runs: () => this.hasProxy,
      serves: (id) => this.served.includes(id),
      engineAnswers: async () => this.hasEngine,
      open: () => ({
        mac,
        wasHeld: this.has,
        receive: () => this.hasLink ? this.inbox.splice(0) : assert.fail("no link"),
        probe: (to) => {
          for (const other of reached()) {
            const answers = other.has && (to ?? other.mac) === other.mac && lan.passes(other, this);
            if (answers) this.inbox.push({ kind: "answer", mac: other.mac });
          }
          if (to === undefined) broadcast(probePacket(mac, ADDRESS));
        },
        claim: (fitness) => broadcast(claimPacket(mac, ADDRESS, fitness)),
        vouch: (holder) => {
          lan.hearsays++;
          broadcast(hearsayPacket(mac, ADDRESS, holder));
        },
        hold: () => {
          lan.takes += Number(!this.has);
          this.has = true;
        },
        release: () => this.has = false,
        verify() {},
        close() {},
      }),
    });
  }

  tell(isDrained = false): void {
    const update = [
      {
        kind: "floating",
        id: ADDRESS,
        isDrained,
        proxy: "proxy",
        follows: ["dns", "mail"],
      } as const,
    ];
    this.addresses.apply({ kind: "complete", appliesTo: 0, resultsIn: 1, update, remove: [] });
  }
}

Deno.test("a silent holder is replaced without a manager, and one holds after the split", async () => {
  const { lan, holder } = await Switch.settled();
  for (const machine of lan.machines) machine.contact = "none";
  holder.isCut = true;
  assert.equal(await lan.holdersAfter(3_600), "1,3");
  holder.isCut = false;
  assert.equal(await lan.holdersAfter(2_600), "1");
});

Deno.test("lost packets and a short loss of the session move nothing", async () => {
  const { lan, holder } = await Switch.settled();
  lan.loss = 0.1;
  holder.contact = "none";
  await lan.clock.advance(20_000);
  holder.contact = "session";
  assert.equal(await lan.holdersAfter(120_000), "3");
  assert.equal(lan.takes, 1);
});

for (const n of [1, 2]) {
  Deno.test(`machine ${n} does not take the address from a holder that the third hears`, async () => {
    const { lan, holder } = await Switch.settled();
    lan.apart = [holder, lan.machines[n - 1]!];
    assert.equal(await lan.holdersAfter(120_000), "3");
    assert.equal(lan.takes, 1);
    lan.apart = [];
    await lan.clock.advance(2_000);
    lan.hearsays = 0;
    assert.equal(await lan.holdersAfter(60_000), "3");
    assert.equal(lan.hearsays, 0);
  });
}

for (const [served, winner] of [[[], "1"], [["dns"], "3"]] as const) {
  Deno.test(`of two holders that only the third hears, ${winner} is left`, async () => {
    const { lan, holder } = await Switch.settled();
    holder.served = [...served];
    holder.isCut = true;
    assert.equal(await lan.holdersAfter(5_000), "1,3");
    lan.apart = [holder, lan.machines[0]!];
    holder.isCut = false;
    assert.equal(await lan.holdersAfter(3_000), winner);
    const { takes } = lan;
    assert.equal(await lan.holdersAfter(60_000), winner);
    assert.equal(lan.takes, takes);
  });
}

Deno.test("the address follows a task, and leaves a dead holder, across a partial split", async () => {
  const { lan, holder } = await Switch.settled();
  const one = lan.machines[0]!;
  lan.apart = [holder, one];
  one.served = ["dns"];
  assert.equal(await lan.holdersAfter(6_000), "1");
  one.isCut = true;
  assert.match(await lan.holdersAfter(3_600), /^1,[23]/);
});

const CAUSES: Record<string, [ms: number, cause: (holder: Machine) => unknown]> = {
  "is drained": [1_600, (holder) => holder.tell(true)],
  "stops its agent": [1_100, (holder) => holder.addresses.close()],
  "loses its proxy": [5_000, (holder) => holder.hasProxy = false],
  "loses its engine": [10_000, (holder) => holder.hasEngine = false],
  "loses its link": [4_600, (holder) => holder.hasLink = false],
  "alone has no manager": [35_000, (holder) => holder.contact = "none"],
  "was removed": [4_600, (holder) => holder.contact = "removed"],
};
for (const [name, [ms, cause]] of Object.entries(CAUSES)) {
  Deno.test(`the address leaves a holder that ${name}`, async () => {
    const { lan, holder } = await Switch.settled();
    cause(holder);
    assert.equal(await lan.holdersAfter(ms), "1");
  });
}

Deno.test("the address stays if no node is fitter", async () => {
  const { lan } = await Switch.settled();
  for (const machine of lan.machines) machine.hasProxy = false;
  assert.equal(await lan.holdersAfter(10_000), "3");
});

Deno.test("an address that another device has is reported, and not taken", async () => {
  const lan = new Switch();
  const [node, printer] = lan.machines as [Machine, Machine];
  printer.has = true;
  node.tell();
  assert.equal(await lan.holdersAfter(20_000), "2");
  assert.deepEqual(node.addresses.sight(ADDRESS), { Holds: false, Stranger: printer.mac });
  printer.has = false;
  await lan.clock.advance(10_000);
  assert.deepEqual(node.addresses.sight(ADDRESS), { Holds: true });
  node.addresses.apply({ kind: "complete", appliesTo: 0, resultsIn: 2, update: [], remove: [] });
  assert.equal(await lan.holdersAfter(1_000), "");
  assert.equal(lan.clock.timers, 0);
});

for (const contact of ["session", "none"] as const) {
  Deno.test(`the address follows tasks, but not a short restart (contact: ${contact})`, async () => {
    const { lan } = await Switch.settled();
    const [one, two] = lan.machines as [Machine, Machine];
    for (const machine of lan.machines) machine.contact = contact;
    two.served = ["dns"];
    assert.equal(await lan.holdersAfter(5_000), "2");
    one.served = ["dns"];
    two.served = [];
    await lan.clock.advance(2_000);
    two.served = ["dns"];
    assert.equal(await lan.holdersAfter(60_000), "2");
    one.served = ["dns", "mail"];
    assert.equal(await lan.holdersAfter(5_000), "1");
    one.tell(true);
    assert.equal(await lan.holdersAfter(1_600), "2");
  });
}

Deno.test("a task counts more than a session, and a session decides between tasks", async () => {
  const { lan, holder } = await Switch.settled();
  holder.served = ["mail"];
  holder.contact = "none";
  assert.equal(await lan.holdersAfter(60_000), "3");
  lan.machines[0]!.served = ["mail"];
  assert.equal(await lan.holdersAfter(20_000), "3");
  assert.equal(await lan.holdersAfter(15_000), "1");
});
