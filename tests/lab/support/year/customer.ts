/** A client outside the cluster that orders without a pause, and logs each confirmed order. */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { Ledger, type Loss } from "../databases/ledger.ts";

const BETWEEN_ORDERS_MS = 250;
const ANSWER_S = 5;

/** Each visit has a connection of its own, as a new visitor would. Empty if the visit fails. */
async function visit(url: string): Promise<string> {
  const flags = ["--silent", "--fail", "--noproxy", "*", "--connect-timeout", "1"];
  return (await capture(["curl", ...flags, "--max-time", `${ANSWER_S}`, url])).stdout;
}

export class Customer {
  readonly ledger = new Ledger();
  /** When each order was confirmed. */
  readonly confirmedMs: number[] = [];
  /** The customer's address, as the proxy has seen it at the last confirmed order. */
  seenAs = "";
  readonly #origin: string;
  readonly #faults: string[] = [];
  readonly #ordering: Promise<void>;
  #isDone = false;

  constructor(address: string) {
    this.#origin = `http://${address}`;
    this.#ordering = this.#orderUntilDone();
  }

  async stop(): Promise<void> {
    this.#isDone = true;
    await this.#ordering;
  }

  readSite(): Promise<string> {
    return visit(`${this.#origin}/`);
  }

  /** The longest time without a confirmed order between `fromMs` and the last one. */
  longestGapMs(fromMs: number): number {
    const times = [fromMs, ...this.confirmedMs.filter((ms) => ms > fromMs)];
    return Math.max(0, ...times.slice(1).map((ms, i) => ms - times[i]!));
  }

  /**
   * Compares the shop's orders with the log, and with the shop's receipts.
   * @param losses the times whose orders may be missing
   * @returns how many orders are missing
   * @throws Error if the shop does not answer; AssertionError if its data is wrong
   */
  async checkBooks(losses: readonly Loss[]): Promise<number> {
    assert.deepEqual(this.#faults, []);
    const askedMs = Date.now();
    const [, orderIds, receiptIds] =
      /^orders(.*)\nreceipts(.*)\n/.exec(await visit(`${this.#origin}/cgi-bin/books`)) ?? [];
    if (orderIds === undefined || receiptIds === undefined) throw new Error("the shop is down");
    const idsIn = (line: string) => new Set(line.split(" ").filter(Boolean).map(Number));
    const orders = idsIn(orderIds);
    const receipts = idsIn(receiptIds);
    // The database and the volume are of one moment if both have lost the same confirmed orders.
    const apart = this.ledger.confirmedBefore(askedMs)
      .filter((id) => orders.has(id) !== receipts.has(id));
    assert(apart.length <= 1, `these orders are in only one of the shop's two places: ${apart}`);
    return this.ledger.compare(orders.intersection(receipts), askedMs, losses);
  }

  async #orderUntilDone(): Promise<void> {
    for (let id = 1; !this.#isDone; id++) {
      const sentMs = Date.now();
      const answer = await visit(`${this.#origin}/cgi-bin/order?${id}`);
      const [, server, seenAs] = /^confirmed (\S+) (\S+)/.exec(answer) ?? [];
      if (server && seenAs) {
        const answeredMs = Date.now();
        this.confirmedMs.push(answeredMs);
        this.seenAs = seenAs;
        const newer = this.ledger.record({ id, by: server, sentMs, answeredMs });
        if (newer) this.#faults.push(`server ${server} confirmed order ${id} after ${newer} began`);
      }
      await pause(BETWEEN_ORDERS_MS);
    }
  }
}
