/** Measures for how long requests fail after a fault. The client is this file, run as a program. */
import { createInterface } from "node:readline";
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { isIPv4 } from "@/src/base/addresses.ts";
import { until } from "../../support/until.ts";

/** The `Host` header of all requests. */
export const SITE = "web.example.com";
const EVERY_MS = 100;
/** Below TCP's first retransmission, which could hide a lost attempt. */
const TIMEOUT_MS = 900;
/** So many requests to each target must succeed in a row before the fault. */
const STEADY = 10;
const STEADY_WAIT_MS = 120_000;
const ENGINE_RESOLVER = { nameServer: { ipAddr: "127.0.0.11" } };

interface Sample {
  readonly target: string;
  readonly startMs: number;
  readonly isGood: boolean;
}

interface Experiment {
  /** The command that runs `argv` in the client's network name space. */
  enter(argv: string[]): readonly string[];
  /** Each is `HOST:PORT`. Names resolve only in a container. */
  readonly targets: readonly string[];
  strike(): Promise<unknown>;
  readonly watchMs: number;
  /** The time for an answer once the connection stands. Only emulated machines need more. */
  readonly answerMs?: number;
}

/** For each target, the milliseconds from the fault to the start of the last failed request. */
export async function outages(
  { enter, targets, strike, watchMs, answerMs = TIMEOUT_MS }: Experiment,
): Promise<number[]> {
  const [program, ...args] = enter([
    Deno.execPath(),
    "run",
    "-A",
    import.meta.url,
    `${answerMs}`,
    ...targets,
  ]);
  const client = spawn(program!, args, { stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(client, "close");
  const samples: Sample[] = [];
  createInterface(client.stdout).on("line", (line) => samples.push(JSON.parse(line)));
  const of = (wanted: string) => samples.filter(({ target }) => target === wanted);
  try {
    for (const target of targets) {
      const good = () => of(target).slice(-STEADY).filter(({ isGood }) => isGood).length;
      await until(`${target} answers`, async () => good() === STEADY, STEADY_WAIT_MS);
    }
    await strike();
    const struckMs = Date.now();
    const isOver = async () => samples.at(-1)!.startMs > struckMs + watchMs + answerMs;
    await until("the last request", isOver, 2 * watchMs + STEADY_WAIT_MS);
    return targets.map((target) =>
      Math.max(0, ...of(target).map(({ isGood, startMs }) => isGood ? 0 : startMs - struckMs))
    );
  } finally {
    client.kill("SIGKILL");
    await ended;
  }
}

export const outageText = (ms: number, watchMs: number): string =>
  ms > watchMs - TIMEOUT_MS ? `over ${watchMs / 1000} s` : `${(ms / 1000).toFixed(1)} s`;

/** Places the client in the network of a running container. */
export async function inContainer(host: LabHost, id: string): Promise<Experiment["enter"]> {
  const pid = (await host.docker(["inspect", "-f", "{{.State.Pid}}", id])).stdout.trim();
  return (
    argv,
  ) => ["nsenter", `--net=/proc/${host.pid("dockerd")}/root/proc/${pid}/ns/net`, ...argv];
}

async function request(target: string, turn: number, answerMs: number): Promise<boolean> {
  const [host = "", port] = target.split(":");
  const addresses = isIPv4(host) ? [host] : await Deno.resolveDns(`${host}.`, "A", ENGINE_RESOLVER);
  // A slow look-up on a busy machine is no failure.
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const hostname = addresses.sort()[turn % addresses.length]!;
  const connection = await Deno.connect({ hostname, port: Number(port), signal });
  await connection.write(new TextEncoder().encode(`GET / HTTP/1.0\r\nHost: ${SITE}\r\n\r\n`));
  const text = connection.readable.pipeThrough(new TextDecoderStream(), {
    signal: AbortSignal.timeout(answerMs),
  });
  return /^HTTP\S+ 200/.test((await Array.fromAsync(text)).join(""));
}

if (import.meta.main) {
  const [answerMs, ...targets] = Deno.args;
  for (const target of targets) {
    let turn = 0;
    setInterval(async () => {
      const startMs = Date.now();
      const isGood = await request(target, turn++, Number(answerMs)).catch(() => false);
      console.log(JSON.stringify({ target, startMs, isGood } satisfies Sample));
    }, EVERY_MS);
  }
}
