/**
 * The program of `stranger.ts`, which runs in the namespace of a lab's switch. Its arguments are a
 * mode and its input as JSON. It prints its result as JSON.
 */
import { get as getPlain, type IncomingMessage } from "node:http";
import { get as getSecure } from "node:https";
import { pause } from "@/src/base/abortable.ts";
import type { Answer, Visit } from "./stranger.ts";

const VISIT_MS = 2_000;
const ROUND_MS = 250;
const MAX_WATCH_MS = 15 * 60_000;
const CONNECT_MS = 5_000;
const BATCH_PORTS = 255;
const LAST_PORT = 65_535;

/** A visit without an answer has the status 0. */
function ask(visit: Visit): Promise<Answer> {
  const { address, port, url } = visit;
  const { hostname, pathname, protocol } = new URL(url);
  const get = protocol === "https:" ? getSecure : getPlain;
  const options = {
    host: address,
    port,
    path: pathname,
    servername: hostname,
    headers: { host: hostname },
    rejectUnauthorized: false,
    agent: false,
    signal: AbortSignal.timeout(VISIT_MS),
  };
  return new Promise((resolve) => {
    const fail = (): void => resolve({ ...visit, status: 0, body: "" });
    const read = (response: IncomingMessage): void => {
      let body = "";
      response.on("data", (chunk) => body += chunk).on("error", fail);
      response.on("end", () => resolve({ ...visit, status: response.statusCode!, body }));
    };
    get(options, read).on("error", fail);
  });
}

/** Repeats the visits until the input ends. Returns each different answer with a page once. */
async function watch(visits: readonly Visit[]): Promise<Answer[]> {
  const ended = new AbortController();
  const signal = AbortSignal.any([ended.signal, AbortSignal.timeout(MAX_WATCH_MS)]);
  new Response(Deno.stdin.readable).text().then(() => ended.abort());
  const pages = new Set<string>();
  await Promise.all(visits.map(async (visit) => {
    while (!signal.aborted) {
      const answer = await ask(visit);
      if (answer.status === 200) pages.add(JSON.stringify(answer));
      await pause(ROUND_MS * visits.length / 8, signal);
    }
  }));
  return [...pages].map((page) => JSON.parse(page));
}

async function isOpen(hostname: string, port: number): Promise<boolean> {
  const signal = AbortSignal.timeout(CONNECT_MS);
  const connection = await Deno.connect({ hostname, port, signal }).catch(() => undefined);
  connection?.close();
  return connection !== undefined;
}

/**
 * The TCP ports of an address that accept a connection. A pool would miss some: while refusals
 * follow each other without a pause, Deno completes only about 128 of its pending connections.
 */
async function scan(hostname: string): Promise<number[]> {
  const open: number[] = [];
  for (let first = 1; first <= LAST_PORT; first += BATCH_PORTS) {
    const ports = Array.from({ length: BATCH_PORTS }, (_, index) => first + index);
    const answers = await Promise.all(ports.map((port) => isOpen(hostname, port)));
    open.push(...ports.filter((_, index) => answers[index]));
  }
  return open;
}

const MODES = { watch, scan, visit: (visits: readonly Visit[]) => Promise.all(visits.map(ask)) };
const [mode, input] = Deno.args as [keyof typeof MODES, string];
console.log(JSON.stringify(await MODES[mode](JSON.parse(input))));
Deno.exit();
