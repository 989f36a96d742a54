/** Speaks packet(7) and rtnetlink(7) itself: `arping` and `ip` would start several times a second. */
import { addressBytes } from "@/src/base/addresses.ts";
import { exists, textOrEmpty } from "@/src/adapters/host/maybe_file.ts";
import { FleetError } from "@/src/base/errors.ts";
import { FLOATING_LABEL } from "@/src/base/floating_label.ts";
import {
  claimPacket,
  type Heard,
  heardIn,
  hearsayPacket,
  type Holder,
  macBytes,
  probePacket,
} from "./core/arp.ts";
import { cloudIn, type Lan, LIFETIME_S } from "./core/lan.ts";
import { isHostIn } from "./core/members.ts";
import { RawSocket } from "./raw_socket.adapters.ts";

const [AF_INET, AF_NETLINK, AF_PACKET] = [2, 16, 17];
const ETH_P_ARP = [0x08, 0x06];
const ARPHRD_ETHER = "1";
const IFF_NOARP = 0x80;
const [IFA_ADDRESS, IFA_LOCAL, IFA_LABEL, IFA_CACHEINFO] = [1, 2, 3, 6];
/** RTM_NEWADDR, with the flags REQUEST, ACK, REPLACE and CREATE. */
const PUT_ADDRESS = [20, 0, 0x05, 0x05];
/** RTM_DELADDR, with the flags REQUEST and ACK. */
const DELETE_ADDRESS = [21, 0, 0x05, 0];
const NETLINK_HEAD_BYTES = 16;
const BROADCAST = "ff:ff:ff:ff:ff:ff";
/** The most packets that one tick reads. */
const MAX_READS = 1_000;
const OF_CONTAINERS = /^(docker\d+$|docker_gwbridge$|br-[\da-f]{12}$|flx?-)/;

const words = (...values: number[]) => [...new Uint8Array(new Uint32Array(values).buffer)];
const KERNEL = new Uint8Array(words(AF_NETLINK, 0, 0));

function attribute(type: number, bytes: readonly number[]): number[] {
  return [4 + bytes.length, 0, type, 0, ...bytes, ...new Uint8Array(-bytes.length & 3)];
}

function fact(card: string, name: string): string {
  // Empty if the card is gone, or down.
  return textOrEmpty(`/sys/class/net/${card}/${name}`).trim();
}

const unable = (sentence: string) => new FleetError("unavailable", sentence);

/** Finds the card on the address's LAN. Prefers a cable to Wi-Fi. */
function findCard(address: string) {
  const all = Deno.networkInterfaces();
  const having = all.filter((one) => one.address === address);
  if (having.some(({ name }) => name !== FLOATING_LABEL)) {
    throw unable("its machine has this address as its own");
  }
  const near = all.filter(({ name, cidr }) => !OF_CONTAINERS.test(name) && isHostIn(address, cidr))
    .map(({ name }) => name.split(":")[0]!);
  if (near.length === 0) throw unable("none of its network cards is in the address's subnet");
  const withArp = near.filter((name) =>
    fact(name, "type") === ARPHRD_ETHER && !(Number(fact(name, "flags")) & IFF_NOARP)
  );
  if (withArp.length === 0) throw unable(`its interface ${near[0]} is not on a LAN with ARP`);
  const linked = withArp.filter((name) => fact(name, "carrier") === "1");
  const name = linked.find((one) => !exists(`/sys/class/net/${one}/wireless`)) ?? linked[0];
  if (name === undefined) throw unable(`its interface ${withArp[0]} has no link`);
  return {
    name,
    index: Number(fact(name, "ifindex")),
    mac: fact(name, "address"),
    // Linux answers for an address on each card that is on the LAN.
    ownMacs: new Set(all.map(({ mac }) => mac)),
    isHeld: having.length > 0,
  };
}

export class LanCard implements Lan {
  readonly mac: string;
  readonly wasHeld: boolean;
  readonly #address: string;
  readonly #arp: RawSocket;
  readonly #netlink: RawSocket;
  #card: ReturnType<typeof findCard>;

  /** @throws FleetError unavailable, saying why this node cannot hold the address */
  constructor(address: string) {
    this.#address = address;
    this.#card = findCard(address);
    this.mac = this.#card.mac;
    this.wasHeld = this.#card.isHeld;
    this.#arp = new RawSocket(this.#linkAddress(BROADCAST));
    try {
      this.#netlink = new RawSocket(KERNEL);
    } catch (error) {
      this.#arp.close();
      throw error;
    }
  }

  /** The machine's provider. A bridge or veth device can be on a real LAN even there. */
  cloud(): string | undefined {
    if (!exists(`/sys/class/net/${this.#card.name}/device`)) return undefined;
    const files = ["sys_vendor", "product_name", "chassis_asset_tag"];
    return cloudIn(files.map((file) => textOrEmpty(`/sys/class/dmi/id/${file}`)).join());
  }

  receive(): Heard[] {
    const { name, ownMacs } = this.#card;
    if (fact(name, "carrier") !== "1") throw unable(`its interface ${name} has no link`);
    const all: Heard[] = [];
    for (let reads = 0; reads < MAX_READS; reads++) {
      const packet = this.#arp.read();
      if (!packet) break;
      const heard = heardIn(packet, this.#address);
      if (heard && !ownMacs.has(heard.mac)) all.push(heard);
    }
    return all;
  }

  probe(toMac = BROADCAST): void {
    this.#arp.send(probePacket(this.mac, this.#address), this.#linkAddress(toMac));
  }

  claim(fitness: number): void {
    this.#arp.send(claimPacket(this.mac, this.#address, fitness), this.#linkAddress(BROADCAST));
  }

  vouch(holder: Holder): void {
    this.#arp.send(hearsayPacket(this.mac, this.#address, holder), this.#linkAddress(BROADCAST));
  }

  hold(): void {
    const code = this.#request(PUT_ADDRESS);
    if (code !== 0) throw unable(`its kernel refuses the address (errno ${-code})`);
  }

  /** The label in the request spares an equal address that is not fleet's. */
  release(): void {
    this.#request(DELETE_ADDRESS);
  }

  verify(): void {
    const card = findCard(this.#address);
    if (card.index !== this.#card.index || card.mac !== this.mac) {
      throw unable("its network card has changed");
    }
    this.#card = card;
  }

  close(): void {
    this.#arp.close();
    this.#netlink.close();
  }

  /** A `sockaddr_ll`. */
  #linkAddress(mac: string): Uint8Array<ArrayBuffer> {
    const head = [AF_PACKET, 0, ...ETH_P_ARP, ...words(this.#card.index)];
    return new Uint8Array([...head, 0, 0, 0, 6, ...macBytes(mac), 0, 0]);
  }

  /** Returns 0 or a negative errno. As a /32, the address is never the source of a connection. */
  #request(typeAndFlags: readonly number[]): number {
    const body = [
      ...[AF_INET, 32, 0, 0, ...words(this.#card.index)],
      ...attribute(IFA_LOCAL, addressBytes(this.#address)),
      ...attribute(IFA_ADDRESS, addressBytes(this.#address)),
      ...attribute(IFA_LABEL, [...new TextEncoder().encode(FLOATING_LABEL), 0]),
      ...attribute(IFA_CACHEINFO, words(0, LIFETIME_S, 0, 0)),
    ];
    const head = [...words(NETLINK_HEAD_BYTES + body.length), ...typeAndFlags, ...words(0, 0)];
    this.#netlink.send(new Uint8Array([...head, ...body]), KERNEL);
    const answer = this.#netlink.read();
    return answer ? new DataView(answer.buffer).getInt32(NETLINK_HEAD_BYTES, true) : -1;
  }
}
