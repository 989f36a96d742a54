import { assert } from "../../base/assert.ts";
import { addressesIn, type Cidr, intToIPv4, ipv4ToInt, parseCidr } from "../../base/cidr.ts";
import type { IPAMConfig } from "../../model/networks/network.ts";

/** Users are warned when this fraction of the addresses is in use. */
export const WARN_AT = 0.8;

/** The engines' blocks. In a /24 they are .160 to .199, where people rarely choose an address. */
const BLOCK = { length: 29, most: 5, from: 5 / 8, leastFree: 129 } as const;
/** Blocks of 64 addresses, for a network that has thousands. */
const LARGE_BLOCK = { length: 26, leastFree: 2_049 } as const;

/**
 * The addresses of one subnet and their owners. {@link take} cycles through the addresses in order,
 * so it reuses a released address only when the search comes round to that address again. The delay
 * matters because a cache or connection may still use the old address, and must not reach an
 * unrelated container.
 */
export class AddressPool {
  readonly #subnet: Cidr;
  readonly #range: Cidr;
  readonly #reserved = new Set<number>();
  /**
   * Owners by address. An address with several owners is a conflict; it becomes free when the last
   * of them releases it.
   */
  readonly #owners = new Map<number, Set<string>>();
  /** Number of assignable addresses that have an owner. */
  #given = 0;
  #next: number;

  constructor(config: IPAMConfig) {
    const subnet = parseCidr(config.Subnet ?? "");
    assert(subnet, `the subnet ${config.Subnet} of a network`);
    this.#subnet = subnet;
    this.#range = parseCidr(config.IPRange ?? "") ?? subnet;
    const reserved = [config.Gateway, ...Object.values(config.AuxiliaryAddresses ?? {})];
    for (const address of reserved) {
      const value = ipv4ToInt(address ?? "");
      if (value !== undefined) this.#reserved.add(value);
    }
    this.#reserved.add(subnet.first).add(subnet.last);
    this.#next = this.#range.first;
  }

  get length(): number {
    return this.#subnet.length;
  }

  /** Number of assignable addresses, used or not. */
  get capacity(): number {
    let inside = 0;
    for (const address of this.#reserved) if (this.#inRange(address)) inside++;
    return this.#range.last - this.#range.first + 1 - inside;
  }

  get used(): number {
    return this.#owners.size;
  }

  /** Number of addresses that can still be assigned. */
  get free(): number {
    return this.capacity - this.#given;
  }

  /**
   * Assigns a free address to `owner`; undefined when there is none.
   * @param last addresses to assign only if no other is free
   */
  take(owner: string, last: readonly string[] = []): string | undefined {
    if (this.free === 0) return undefined;
    const size = this.#range.last - this.#range.first + 1;
    const spared = new Set(last.map(ipv4ToInt));
    for (let i = 0; i < size; i++) {
      const address = this.#range.first + (this.#next - this.#range.first + i) % size;
      if (this.#reserved.has(address) || this.#owners.has(address) || spared.has(address)) continue;
      this.#next = address + 1;
      this.#own(address, owner);
      return intToIPv4(address);
    }
    return last.length > 0 ? this.take(owner) : undefined;
  }

  /** Assigns this address if it is free. Does not change where {@link take} searches next. */
  takeAgain(address: string, owner: string): string | undefined {
    const value = ipv4ToInt(address);
    if (value === undefined || !this.isFree(address)) return undefined;
    this.#own(value, owner);
    return address;
  }

  /** The owners of an address; undefined if the pool never assigns it. */
  ownersOf(address: string): readonly string[] | undefined {
    const value = ipv4ToInt(address);
    if (value === undefined || !this.#isGivable(value)) return undefined;
    return [...this.#owners.get(value) ?? []];
  }

  /**
   * Records that `owner` holds `address`. If the next search of {@link take} would start at or
   * before `address`, that search starts just after `address` instead.
   */
  claim(address: string, owner: string): void {
    const value = ipv4ToInt(address);
    if (value === undefined || value < this.#subnet.first || value > this.#subnet.last) return;
    const owners = this.#owners.get(value);
    if (owners) owners.add(owner);
    else {
      this.#own(value, owner);
      if (this.#inRange(value) && value >= this.#next) this.#next = value + 1;
    }
  }

  /**
   * Like {@link claim}, for an address that a person chose. People number their services from the
   * start of a subnet, so {@link take} continues in its upper half.
   */
  claimFixed(address: string, owner: string): void {
    const next = Math.max(this.#next, Math.ceil((this.#range.first + this.#range.last) / 2));
    this.claim(address, owner);
    this.#next = next;
  }

  /** Like {@link claim}, but does not change where {@link take} searches next. */
  claimAside(address: string, owner: string): void {
    const next = this.#next;
    this.claim(address, owner);
    this.#next = next;
  }

  /** Makes {@link take} choose the lowest free address. */
  rewind(): void {
    this.#next = this.#range.first;
  }

  /** A free block for a node's engine, as CIDR; undefined if addresses are scarce. */
  freeBlock(
    spared: readonly string[] = [],
    wanted: "small" | "large" = "small",
  ): string | undefined {
    const isLarge = wanted === "large" && this.free >= LARGE_BLOCK.leastFree;
    const { length } = isLarge ? LARGE_BLOCK : BLOCK;
    const size = this.#range.last - this.#range.first + 1;
    if (this.free < BLOCK.leastFree) return undefined;
    for (let i = 0; i < BLOCK.most; i++) {
      const first = this.#range.first + size * BLOCK.from + i * 2 ** (32 - length);
      const block = `${intToIPv4(first)}/${length}`;
      const isUsable = (address: string) => this.isFree(address) && !spared.includes(address);
      if (addressesIn(block).every(isUsable)) return block;
    }
    return undefined;
  }

  release(address: string, owner: string): void {
    const value = ipv4ToInt(address);
    const owners = value === undefined ? undefined : this.#owners.get(value);
    owners?.delete(owner);
    if (owners?.size !== 0) return;
    this.#owners.delete(value!);
    if (this.#isGivable(value!)) this.#given--;
  }

  isFree(address: string): boolean {
    const value = ipv4ToInt(address);
    return value !== undefined && value > this.#subnet.first && value < this.#subnet.last &&
      !this.#reserved.has(value) && !this.#owners.has(value);
  }

  /** All addresses with an owner, sorted, as `address owner`. */
  claims(): string[] {
    return [...this.#owners].flatMap(([address, owners]) =>
      [...owners].map((owner) => `${intToIPv4(address)} ${owner}`)
    ).sort();
  }

  /** Makes {@link take} continue where an earlier pool of the same network stopped. */
  continueFrom(other: AddressPool): void {
    if (this.#inRange(other.#next - 1) || other.#next === this.#range.first) {
      this.#next = other.#next;
    }
  }

  /** Makes {@link take} continue after this address. */
  continueBehind(address: string): void {
    const value = ipv4ToInt(address);
    if (value !== undefined && this.#inRange(value)) this.#next = value + 1;
  }

  #own(address: number, owner: string): void {
    this.#owners.set(address, new Set([owner]));
    if (this.#isGivable(address)) this.#given++;
  }

  #isGivable(address: number): boolean {
    return this.#inRange(address) && !this.#reserved.has(address);
  }

  #inRange(address: number): boolean {
    return address >= this.#range.first && address <= this.#range.last;
  }
}
