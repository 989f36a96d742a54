import assert from "node:assert/strict";
import { macOf } from "@/src/model/networks/network.ts";
import type { FleetLab } from "./fleet_lab.ts";

const mac = (address: string) => macOf(address).replaceAll(":", "");
const ip = (address: string) => mac(address).slice(4);
/** Sends a frame, given in hexadecimal, by the device that has the given MAC address. */
const SEND = `my ($index) = \`ip -o link\` =~ /^(\\d+):.*$ARGV[0]/m; socket(S, 17, 3, 0) or die $!;
send(S, pack("H*", $ARGV[1]), 0, pack("S n i x12", 17, 0, $index)) or die $!`;
/** Receivers remove these VLAN tags, because their id is 0. */
const EMPTY_TAGS = "88a8000081000000";
const LINK_LOCAL = "0180c200000e";

/** An empty datagram to a closed port, from the frame's type onwards. */
function datagram(from: string, to: string): string {
  const header = (sum: string) => `4500001c000000004011${sum}${ip(from)}${ip(to)}`;
  const sum = header("").match(/.{4}/g)!.reduce((all, word) => all + parseInt(word, 16), 0);
  return `0800${header((0xffff - sum % 0xffff).toString(16).padStart(4, "0"))}0009000900080000`;
}

async function taskOf(lab: FleetLab, service: string) {
  const { id } = (await lab.containers(service)).find(({ host }) => host === "h1")!;
  const docker = async (...args: string[]) => {
    const { code, stdout, stderr } = await lab.host("h1").docker(args);
    assert.equal(code, 0, stderr);
    return stdout.trim();
  };
  const format = "{{with .NetworkSettings.Networks.ingress}}{{.IPAddress}} {{.Gateway}}{{end}}";
  const [address = "", gateway = ""] = (await docker("inspect", "-f", format, id)).split(" ");
  return {
    address,
    gateway,
    send: (frame: string) => docker("exec", id, "perl", "-e", SEND, macOf(address), frame),
    received: async () =>
      /^Udp: \d+ (\d+)/m.exec(await docker("exec", id, "cat", "/proc/net/snmp"))![1],
  };
}

/** Checks that no task of `checkMeshIsolation` on h1 can pass for another task or for its node. */
export async function checkForgedFrames(lab: FleetLab): Promise<void> {
  const bank = await taskOf(lab, "bank");
  const teller = await taskOf(lab, "teller");
  const other = await taskOf(lab, "other");
  const shown = (script: string) => async () =>
    (await lab.host("h1").exec(["sh", "-c", script])).stdout;
  const port = shown(`bridge fdb show | grep ${macOf(bank.address)}`);
  const misled = shown(`ip neigh show ${bank.address} | grep -c ${macOf(other.address)}`);
  const toBank = (from: string) =>
    mac(bank.address) + mac(teller.address) + datagram(from, bank.address);
  const asBank = (to: string) => to + mac(bank.address) + datagram(other.address, bank.gateway);
  const arp = (tags: string) =>
    `${mac(bank.gateway)}${mac(other.address)}${tags}08060001080006040001` +
    mac(other.address) + ip(bank.address) + "0".repeat(12) + ip(bank.gateway);
  const cases = [
    ["honest", teller, toBank(teller.address), bank.received],
    ["as a companion", other, toBank(teller.address), bank.received],
    ["as the node", teller, toBank(bank.gateway), bank.received],
    ["MAC address", other, asBank(mac(bank.gateway)), port],
    ["MAC address, link-local", other, asBank(LINK_LOCAL), port],
    ["ARP", other, arp(""), misled],
    ["ARP, tagged", other, arp(EMPTY_TAGS), misled],
  ] as const;
  const effective: string[] = [];
  for (const [name, sender, frame, look] of cases) {
    // Undo the effects of the previous case.
    await lab.host("h1").exec(["ip", "neigh", "flush", "to", bank.address]);
    await bank.send(mac(bank.gateway) + mac(bank.address) + datagram(bank.address, bank.gateway));
    const before = await look();
    await sender.send(frame);
    if (await look() !== before) effective.push(name);
  }
  assert.deepEqual(effective, ["honest"]);
}
