/** A lab in which Docker Compose and `fleet compose` run the same scripts. README.md explains it. */
import { Semaphore } from "@/src/base/semaphore.ts";
import type { HomeHost } from "../home_server/home_host.ts";
import { withHomeServer } from "../home_server/home_server.ts";
import { FAULTS } from "./faults.ts";
import { unknownFlags } from "./flags.ts";
import { INTENDED } from "./intended.ts";
import type { Known } from "./known.ts";
import { startRegistry } from "./outsider.ts";
import { SERVICES } from "./project.ts";
import { affectsMachine, type Script } from "./script.ts";
import { Side } from "./side.ts";
import { Site } from "./site.ts";
import { allSettled, type Outcome, runTrial } from "./trial.ts";

/** Scripts wait for much of their time, so this many run at once. */
export const SCRIPTS_AT_ONCE = 3;
/** A script publishes ports from PORTS × 10 on. These stay below those that the kernel assigns. */
const PORTS = { first: 1000, count: 2000 };

export interface RunOptions {
  /** The sizes of the clusters on which fleet runs. Default: both. */
  readonly hosts?: readonly number[];
  /** Default: the intended differences and the faults. */
  readonly lists?: readonly Known[];
  /** No other script runs meanwhile, so that its tasks do not change the placement. */
  readonly alone?: boolean;
  /** The last step must show this difference, so it gets time to appear. */
  readonly awaited?: Known | undefined;
}

export class Judge {
  readonly #outsider: HomeHost;
  readonly #compose: Site;
  readonly #fleets: readonly Site[];
  readonly #scripts = new Semaphore(SCRIPTS_AT_ONCE);
  readonly #entrance = new Semaphore(1);
  readonly #underWay = new Set<Promise<unknown>>();
  #count = 0;

  constructor(outsider: HomeHost, compose: Site, fleets: readonly Site[]) {
    this.#outsider = outsider;
    this.#compose = compose;
    this.#fleets = fleets;
  }

  unknownFlags(): Promise<string[]> {
    return unknownFlags(this.#compose.hosts[0]);
  }

  /** Runs a script as a new project. A script with an event of the whole machine runs alone. */
  async run(script: Script, options: RunOptions = {}): Promise<Outcome> {
    const { result } = await this.#entrance.run(async () => {
      const isAlone = options.alone || affectsMachine(script);
      if (isAlone) await Promise.allSettled(this.#underWay);
      const result = this.#scripts.run(() => this.#run(script, options));
      const ended = result.catch(() => {}).finally(() => this.#underWay.delete(ended));
      this.#underWay.add(ended);
      if (isAlone) await ended;
      return { result };
    });
    return await result;
  }

  async #run(script: Script, options: RunOptions): Promise<Outcome> {
    const { hosts = [1, 2], lists = [...INTENDED, ...FAULTS], awaited } = options;
    const number = this.#count++;
    const setting = {
      ...{ name: `p${number}`, outsider: this.#outsider },
      ports: String(PORTS.first + number % PORTS.count),
      traits: script.flatMap((step) => step.kind === "add" ? step.traits : []),
      servers: SERVICES.filter((service) =>
        service !== "job" && script.some((step) => step.kind === "add" && step.service === service)
      ),
    };
    const compose = new Side(this.#compose, setting);
    const fleets = this.#fleets.filter((site) => hosts.includes(site.hosts.length))
      .map((site) => new Side(site, setting));
    try {
      return await runTrial({ setting, compose, fleets, lists, awaited }, script);
    } finally {
      await allSettled([compose, ...fleets].map((side) => side.remove()));
    }
  }
}

export async function withJudge(
  name: string,
  body: (judge: Judge) => Promise<void>,
): Promise<void> {
  await withHomeServer(name, { hosts: 5 }, async (server) => {
    const host = (number: number) => server.host(`h${number}`);
    const compose = new Site(server.lab, "docker", [host(1)]);
    const fleets = [
      new Site(server.lab, "fleet", [host(2)]),
      new Site(server.lab, "fleet", [host(3), host(4)]),
    ];
    await allSettled([startRegistry(host(5)), ...[compose, ...fleets].map((site) => site.setUp())]);
    await body(new Judge(host(5), compose, fleets));
  });
}
