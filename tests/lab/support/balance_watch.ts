/**
 * Watches which addresses a node has for a service, by asking the node's name server or by reading
 * the load balancer's rules in the kernel.
 */
import dgram from "node:dgram";
import { Buffer } from "node:buffer";
// @ts-types="../../../src/adapters/dns/dns_packet.d.ts"
import packet from "dns-packet";
import type { FleetLab } from "./fleet_lab.ts";

const ASK_EVERY_MS = 10;
const LIST_EVERY_MS = 25;
/**
 * DNS timeout. The node answers at once for names that it knows, so a slower reply means that the
 * name is unknown and the query was forwarded.
 */
const FORWARDED_MS = 400;

/** The addresses of the service, and the time at which they were seen. */
export interface Sample {
  readonly at: number;
  readonly addresses: readonly string[];
}

/**
 * Watches a service's addresses as seen from a host, and calls `tell` whenever they change. The
 * returned process keeps watching until it is killed.
 */
export async function sample(
  lab: FleetLab,
  host: string,
  { network, service, what, asker: from = "asker" }: {
    readonly network: string;
    readonly service: string;
    /**
     * What to watch. With `"names"`, DNS is queried for `tasks.SERVICE`. With `"name"`, DNS is
     * queried for `service` itself, which may also be the name of a standalone container. With
     * `"rules"`, the kernel's load-balancing rules are read.
     */
    readonly what: "names" | "name" | "rules";
    /** A service with a container on the host. DNS queries are sent from this container. */
    readonly asker?: string;
  },
  tell: (sample: Sample) => void,
): Promise<Deno.ChildProcess> {
  const asker = (await lab.containers(from)).find((found) => found.host === host)!;
  const inspect = `{{.State.Pid}} {{(index .NetworkSettings.Networks "${network}").Gateway}}`;
  const { stdout } = await lab.host(host).docker(["inspect", asker.id, "--format", inspect]);
  const [container, gateway] = stdout.trim().split(" ");
  // Enter the host's pid namespace before the container's network namespace. The container's pid,
  // as reported by the engine, is valid only in the host's pid namespace.
  const inside = what !== "rules" ? ["nsenter", "-t", container!, "-n"] : [];
  const child = new Deno.Command("nsenter", {
    args: [
      ...["-t", String(lab.host(host).pid("dockerd")), "-m", "-p", "-n", ...inside],
      ...[Deno.execPath(), "run", "-A", "--no-check", import.meta.filename!, what, service],
      gateway!,
    ],
    stdin: "null",
    stdout: "piped",
  }).spawn();
  void (async () => {
    let rest = "";
    for await (const chunk of child.stdout.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + chunk).split("\n");
      rest = lines.pop()!;
      for (const line of lines) tell(JSON.parse(line) as Sample);
    }
  })();
  return child;
}

/**
 * Calls `look` repeatedly, with pauses of `every` milliseconds. Prints a {@link Sample} whenever
 * the result changes.
 */
async function watch(every: number, look: () => Promise<string[]>): Promise<void> {
  let last = "";
  for (;;) {
    const addresses = (await look()).sort();
    const at = Date.now();
    if (addresses.join() !== last) console.log(JSON.stringify({ at, addresses }));
    last = addresses.join();
    await new Promise((resolve) => setTimeout(resolve, every));
  }
}

async function askNames(name: string, server: string): Promise<void> {
  const socket = dgram.createSocket("udp4");
  let id = 0;
  let answered: (addresses: string[]) => void = () => {};
  socket.on("message", (message) => {
    const { answers = [], id: of } = packet.decode(Buffer.from(message));
    if (of === id) answered(answers.map(({ data }) => String(data)));
  });
  await watch(ASK_EVERY_MS, () =>
    new Promise((resolve) => {
      id = (id + 1) % 0x1_0000;
      const forwarded = setTimeout(() => resolve([]), FORWARDED_MS);
      answered = (addresses) => {
        clearTimeout(forwarded);
        resolve(addresses);
      };
      const questions = [{ type: "A" as const, name }];
      socket.send(packet.encode({ type: "query", id, questions }), 53, server);
    }));
}

/**
 * Watches the addresses behind the service's virtual address. They are in the nftables chain whose
 * comment is the service's name.
 */
async function listRules(service: string): Promise<void> {
  const rule = new RegExp(
    `chain vip-[\\d-]+ \\{\\s*comment "${service}"[^}]*?(?:dnat to [^\\n]*)`,
  );
  await watch(LIST_EVERY_MS, async () => {
    const { stdout } = await new Deno.Command("nft", { args: ["list", "table", "ip", "fleet"] })
      .output();
    const chain = rule.exec(new TextDecoder().decode(stdout));
    return chain?.[0].slice(chain[0].indexOf("dnat")).match(/\d+\.\d+\.\d+\.\d+/g) ?? [];
  });
}

if (import.meta.main) {
  const [what, service, server] = Deno.args;
  const name = what === "names" ? `tasks.${service}` : service!;
  await (what === "rules" ? listRules(service!) : askNames(name, server!));
}
