/** A visitor from the internet. It is on the lab's switch, and has routes to the lab's hosts only. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import type { FleetLab } from "./fleet_lab.ts";

const IPV4 = "203.0.113.9";
const IPV6 = "2001:db8::9";
const PROGRAM = new URL("./stranger_program.ts", import.meta.url).pathname;

/** A request for `url` at an address and port of the lab. */
export interface Visit {
  readonly address: string;
  readonly port: number;
  readonly url: string;
}

export interface Answer extends Visit {
  readonly status: number;
  readonly body: string;
}

export class Stranger {
  readonly #inside: readonly string[];

  private constructor(lab: FleetLab) {
    this.#inside = ["nsenter", `--net=/run/netns/${lab.lab.layout.switchNamespace}`];
  }

  /** @param homes the hosts whose private addresses it reaches, as through forwarded ports */
  static async arrive(lab: FleetLab, homes: readonly LabHost[]): Promise<Stranger> {
    const stranger = new Stranger(lab);
    const ip = (words: string) => must([...stranger.#inside, "ip", ...words.split(" ")]);
    await ip(`addr add ${IPV4}/24 dev br0`);
    await ip(`addr add ${IPV6}/64 dev br0 nodad`);
    for (const host of homes) {
      await ip(`route add ${host.address} dev br0 src ${IPV4}`);
      await host.exec(["ip", "route", "add", IPV4, "dev", "eth0"]);
    }
    return stranger;
  }

  visit(visits: readonly Visit[]): Promise<Answer[]> {
    return this.#start<Answer[]>("visit", visits)();
  }

  /** Tries all TCP ports of an address, and returns the open ones. */
  scan(address: string): Promise<number[]> {
    return this.#start<number[]>("scan", address)();
  }

  /** Repeats the visits until the result is called. That returns the pages that it has got. */
  watch(visits: readonly Visit[]): () => Promise<Answer[]> {
    return this.#start("watch", visits);
  }

  #start<T>(mode: string, input: unknown): () => Promise<T> {
    const [program, ...args] = [
      ...this.#inside,
      ...["prlimit", "--nofile=8192", Deno.execPath(), "run", "-A", "--no-check", PROGRAM],
      ...[mode, JSON.stringify(input)],
    ];
    const options = { args, stdin: "piped", stdout: "piped", stderr: "piped" } as const;
    const child = new Deno.Command(program!, { ...options, env: { NO_PROXY: "*" } }).spawn();
    return async () => {
      await child.stdin.close();
      const { success, stdout, stderr } = await child.output();
      assert.ok(success, new TextDecoder().decode(stderr));
      return JSON.parse(new TextDecoder().decode(stdout));
    };
  }
}
