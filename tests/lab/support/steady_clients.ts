/** Clients that never pause, so that no conntrack entry of theirs expires. */
import { setTimeout as pause } from "node:timers/promises";

const EVERY_MS = 200;
const TIMEOUT_MS = 1_000;

export interface Target {
  readonly name: string;
  readonly protocol: "tcp" | "udp";
  readonly hostname: string;
  readonly port: number;
  /** The path of an HTTP request, whose answer must be `ok`. UDP servers echo. */
  readonly path?: string;
}

type Ask = () => Promise<boolean>;

export class SteadyClients implements AsyncDisposable {
  readonly #inRow = new Map<string, number>();
  readonly #loops: Promise<void>[];
  #isStopped = false;

  constructor(targets: readonly Target[]) {
    this.#loops = targets.map(async (target) => {
      using stack = new DisposableStack();
      const ask = target.protocol === "udp" ? datagrams(target, stack) : requests(target);
      this.#inRow.set(target.name, 0);
      while (!this.#isStopped) {
        const isAnswered = await ask().catch(() => false);
        this.#inRow.set(target.name, isAnswered ? this.#inRow.get(target.name)! + 1 : 0);
        await pause(EVERY_MS);
      }
    });
  }

  /** Forgets the answers so far. */
  restart(): void {
    for (const name of this.#inRow.keys()) this.#inRow.set(name, 0);
  }

  /** The clients that have had fewer than `count` answers in a row. */
  failing(count: number): string[] {
    return [...this.#inRow].filter(([, inRow]) => inRow < count).map(([name]) => name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }
}

function requests({ hostname, port, path = "/" }: Target): Ask {
  return async () => {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    using connection = await Deno.connect({ hostname, port, signal });
    await connection.write(new TextEncoder().encode(`GET ${path} HTTP/1.0\r\n\r\n`));
    let text = "";
    const sink = new WritableStream<string>({ write: (part) => void (text += part) });
    await connection.readable.pipeThrough(new TextDecoderStream(), { signal }).pipeTo(sink);
    return text.endsWith("\nok\n");
  };
}

/** Keeps one source port, as the client of a VPN does. */
function datagrams({ hostname, port }: Target, stack: DisposableStack): Ask {
  const socket = Deno.listenDatagram({
    transport: "udp",
    hostname: hostname.replace(/\d+$/, "254"),
    port: 0,
  });
  stack.defer(() => socket.close());
  let sent = 0;
  let onEcho = () => {};
  const read = async () => {
    for await (const [bytes, from] of socket) {
      const isPeer = from.transport === "udp" && from.hostname === hostname && from.port === port;
      if (isPeer && new TextDecoder().decode(bytes) === `${sent}`) onEcho();
    }
  };
  // Reading ends with an error when the socket is closed.
  read().catch(() => {});
  return async () => {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const timer = setTimeout(() => resolve(false), TIMEOUT_MS);
    onEcho = () => resolve(true);
    await socket.send(new TextEncoder().encode(`${++sent}`), { transport: "udp", hostname, port });
    return await promise.finally(() => clearTimeout(timer));
  };
}
