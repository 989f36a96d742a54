/** What the apps and nodes use now. CPU is in billionths of a CPU, and all else in bytes. */

export interface Used {
  readonly Cpu: number;
  readonly Memory: number;
}

export interface NodeStats {
  readonly ID: string;
  readonly Name: string;
  readonly CpuTotal: number;
  readonly MemoryTotal: number;
  /** Of the whole machine. Absent together with `Problem`. */
  readonly Used?: Used & { readonly Disk: number; readonly DiskTotal: number };
  readonly Problem?: string;
}

export interface ServiceStats {
  readonly ID: string;
  readonly Name: string;
  readonly App: string;
  /** The sum of its containers on each node. */
  readonly Nodes: readonly (Used & {
    readonly Node: string;
    /** The node has no memory cgroup, so `Memory` says nothing. */
    readonly IsMemoryUnknown?: boolean | undefined;
  })[];
  /** The nodes that have tasks of it, and that have not answered. */
  readonly Missing: readonly string[];
}

export interface Stats {
  readonly Nodes: readonly NodeStats[];
  readonly Services: readonly ServiceStats[];
}

/** A figure is undefined if nothing is known of it. With `isPartial`, the true one is higher. */
export interface Amount {
  readonly value?: number | undefined;
  readonly isPartial: boolean;
  /** Whether a node has answered that it cannot measure this. */
  readonly isUnmeasured?: boolean;
}

export function amount(known: readonly number[], isPartial: boolean): Amount {
  const value = isPartial && known.length === 0 ? undefined : known.reduce((a, b) => a + b, 0);
  return { value, isPartial };
}

export function amountText(amount: Amount, format: (n: number) => string): string {
  if (amount.value === undefined) return amount.isUnmeasured ? "unknown" : "?";
  return `${format(amount.value)}${amount.isPartial ? "+" : ""}`;
}

export function usedBy(services: readonly ServiceStats[], what: keyof Used): Amount {
  const parts = services.flatMap(({ Nodes }) => Nodes);
  const known = parts.flatMap((used) =>
    what === "Memory" && used.IsMemoryUnknown ? [] : used[what]
  );
  const isUnmeasured = known.length < parts.length;
  const isMissing = services.some(({ Missing }) => Missing.length > 0);
  return { ...amount(known, isUnmeasured || isMissing), isUnmeasured };
}
