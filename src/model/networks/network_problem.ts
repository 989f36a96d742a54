/**
 * Problems of a node's networks and published ports, such as a port that another program uses. The
 * node reports each as a sentence, with a scope that says which ports fail.
 */
import { type Infer, obj, oneOf, opt, str } from "../json.ts";
import { spanText } from "../ports/port_ranges.ts";

/** Maximum number of network problems that a node can report. */
export const MAX_PROBLEMS = 16;

/** Which published ports a problem of a node's networks affects. */
export const ProblemScope = obj({
  /** `mesh` and `node` affect all ports, `port` affects one, and `ipv6` affects one over IPv6. */
  Kind: oneOf(["mesh", "node", "port", "ipv6", "none"]),
  /** As in `8080/tcp`. A range goes by its first port. */
  Port: opt(str),
  Service: opt(str),
});
export type ProblemScope = Infer<typeof ProblemScope>;

export interface NetworkProblem {
  readonly sentence: string;
  readonly scope: ProblemScope;
  /** The cause, if it is a program that is not installed. */
  readonly missing?: { readonly program: string; readonly message: string } | undefined;
}

/** Whether a program is systemd-resolved. The kernel cuts its name to 15 characters. */
export const isResolved = (program: string): boolean => program.startsWith("systemd-resolve");

/** What helps if a program listens at a port that a service publishes. */
function takenPortAdvice(program: string): string {
  return isResolved(program)
    ? "in the compose file, publish at the node's or a floating address, as in 192.168.1.5:53:53/udp; " +
      "or set DNSStubListener=no in /etc/systemd/resolved.conf, and run " +
      "ln -sf /run/systemd/resolve/resolv.conf /etc/resolv.conf && systemctl restart systemd-resolved"
    : "end that, or publish another port";
}

/** The end of a sentence about a port that another program has, with the way out. */
export const inUseBy = (program: string): string =>
  `is in use by ${program} on this node: ${takenPortAdvice(program)}`;

/** A problem of one published port or range. `what` completes "port 80/tcp of service NAME …". */
export function portProblem(
  { protocol, published, count }: {
    readonly protocol: string;
    readonly published: number;
    readonly count?: number;
  },
  Service: string,
  what: string,
  Kind: "port" | "ipv6" = "port",
): NetworkProblem {
  const Port = `${published}/${protocol}`;
  const subject = count ? `port range ${spanText(published, count)}/${protocol}` : `port ${Port}`;
  return { sentence: `${subject} of service ${Service} ${what}`, scope: { Kind, Port, Service } };
}

/** The program's name in messages, if the agent uses a port for something other than the mesh. */
export const THE_AGENT = "fleet itself";
