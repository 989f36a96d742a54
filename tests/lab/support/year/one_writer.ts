/** Watches that an app's containers with data never run on two machines at once. */
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { liveContainers } from "../databases/containers.ts";

const EVERY_MS = 200;

export class OneWriter {
  /** Each time at which the services ran on several hosts, with these hosts. */
  readonly faults: string[] = [];
  readonly #timer: ReturnType<typeof setInterval>;

  constructor(hosts: readonly LabHost[], services: readonly string[]) {
    this.#timer = setInterval(() => {
      const writers = liveContainers(hosts).filter(({ service }) => services.includes(service));
      if (new Set(writers.map(({ host }) => host)).size <= 1 || this.faults.length >= 10) return;
      const places = writers.map(({ service, host }) => `${service} on ${host}`);
      this.faults.push(`${new Date().toISOString()}: ${places.join(", ")}`);
    }, EVERY_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
