/** Counts what crosses a lab host's cable, in the host's own firewall. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";

export const withText = (text: string): string => `-m string --algo bm --string ${text}`;
export const PLAIN_VXLAN = "-p udp --dport 4789";

/** The packets that match, and that reach or leave the host while `action` runs. */
export async function packetsOnCable(
  host: LabHost,
  match: string,
  action: () => Promise<unknown>,
): Promise<number> {
  const rules = [`PREROUTING -i eth0 ${match}`, `POSTROUTING -o eth0 ${match}`]
    .map((rule) => `${rule} -m comment --comment cable`);
  const change = async (verb: string): Promise<void> => {
    const script = rules.map((rule) => `iptables -t mangle ${verb} ${rule}`).join(" && ");
    const { code, stderr } = await host.exec(["sh", "-c", script]);
    assert.equal(code, 0, stderr);
  };
  await change("-I");
  try {
    await action();
    const { stdout } = await host.exec(["iptables", "-t", "mangle", "-nvxL"]);
    const counts = Array.from(stdout.matchAll(/^ *(\d+) .*cable/gm), ([, count]) => Number(count));
    assert.equal(counts.length, rules.length, stdout);
    return counts[0]! + counts[1]!;
  } finally {
    await change("-D");
  }
}
