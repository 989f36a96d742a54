import { readFileSync } from "node:fs";
import type { Logger } from "../../base/log.ts";
import type { NameTable } from "../../core/network/names/names.ts";
import {
  type DnsStats,
  type FromThread,
  type ListenFailure,
  newCounts,
  statsOf,
  type ToThread,
} from "./thread_messages.ts";
import { withCause } from "../../base/errors.ts";

/**
 * A build has the thread's program in one file beside this code. The file is read now, because the
 * folder can be deleted under a running agent.
 */
const BUNDLED = import.meta.url.endsWith(".js")
  ? readFileSync(new URL("./thread_main.js", import.meta.url), "utf8")
  : undefined;
let program: string | undefined;

function programUrl(): string {
  return program ??= BUNDLED === undefined
    ? new URL("./thread_main.ts", import.meta.url).href
    : URL.createObjectURL(new Blob([BUNDLED], { type: "text/javascript" }));
}

export interface NameThreadOptions {
  readonly logger: Logger;
  /** Whether the engine asks the host's name servers from inside containers. Never rejects. */
  readonly asksHostsInside: () => Promise<boolean>;
}

/**
 * Runs the name server in a thread of its own, from the node's first network on. The agent's main
 * thread waits for the disk at each commit of its databases, and answers must not wait with it.
 */
export class NameThread {
  readonly #options: NameThreadOptions;
  readonly #counts = newCounts();
  #worker: Worker | undefined;
  #table: () => NameTable = () => ({ networks: [] });
  #isTableSent = true;
  /** One table is on its way at a time. Of those that come meanwhile, only the newest is built. */
  #isTableOnItsWay = false;
  #listening: PromiseWithResolvers<readonly ListenFailure[]> | undefined;
  /** The callers of `refusedNames`, in the order in which the thread answers them. */
  readonly #awaitingRefused: ((names: readonly string[]) => void)[] = [];
  #isClosed = false;

  constructor(options: NameThreadOptions) {
    this.#options = options;
  }

  get stats(): DnsStats {
    return statsOf(this.#counts);
  }

  setTable(table: () => NameTable): void {
    this.#table = table;
    this.#isTableSent = false;
    this.#sendTable();
  }

  /**
   * Makes the server listen on exactly these addresses, and returns those that failed. Calls must
   * not overlap.
   * @throws Error if the thread has ended; the next call starts another
   */
  async listenOn(addresses: readonly string[]): Promise<readonly ListenFailure[]> {
    const asksHostsInside = addresses.length > 0 && await this.#options.asksHostsInside();
    if (this.#isClosed || (!this.#worker && addresses.length === 0)) return [];
    // The table goes first, so that the first question finds it.
    this.#start();
    this.#sendTable();
    this.#listening = Promise.withResolvers();
    this.#send({ kind: "listen", addresses, asksHostsInside });
    return await this.#listening.promise;
  }

  /** The outside names that a service on internal networks has asked for on this node. */
  refusedNames(service: string): Promise<readonly string[]> {
    if (!this.#worker) return Promise.resolve([]);
    this.#send({ kind: "list refused", service });
    return new Promise((resolve) => this.#awaitingRefused.push(resolve));
  }

  async close(): Promise<void> {
    await this.#listening?.promise.catch(() => {});
    // The ports must be free when this returns, and `terminate` does not wait.
    await this.listenOn([]).catch(() => {});
    this.#isClosed = true;
    this.#stop();
  }

  #sendTable(): void {
    if (this.#isClosed || this.#isTableSent || this.#isTableOnItsWay) return;
    const table = this.#table();
    if (!this.#worker && table.networks.length === 0) return;
    this.#start();
    this.#isTableSent = this.#isTableOnItsWay = true;
    this.#send({ kind: "table", table });
  }

  #start(): void {
    if (this.#worker) return;
    this.#worker = new Worker(programUrl(), { type: "module", name: "names" });
    this.#worker.onmessage = ({ data }: MessageEvent<FromThread>) => this.#receive(data);
    this.#worker.onerror = (event) => {
      event.preventDefault();
      this.#stop();
      const error = new Error(
        withCause("the name server has ended, and starts again", event.message),
      );
      this.#options.logger.log("error", error.message);
      this.#listening?.reject(error);
    };
    this.#send({ kind: "start", counts: this.#counts });
  }

  #stop(): void {
    this.#worker?.terminate();
    this.#worker = undefined;
    for (const resolve of this.#awaitingRefused.splice(0)) resolve([]);
    this.#isTableSent = this.#isTableOnItsWay = false;
  }

  #send(message: ToThread): void {
    this.#worker?.postMessage(message);
  }

  #receive(message: FromThread): void {
    switch (message.kind) {
      case "table taken":
        this.#isTableOnItsWay = false;
        return this.#sendTable();
      case "refused":
        return this.#awaitingRefused.shift()?.(message.names);
      case "listens":
        return this.#listening?.resolve(message.failures);
    }
  }
}
