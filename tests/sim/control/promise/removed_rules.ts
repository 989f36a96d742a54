/** Patches that each remove one rule from the product, by the name of the case that must fail. */
import type { Patch } from "../patches.ts";

interface RemovedRule extends Patch {
  readonly failure: RegExp;
}

const FAILOVERS = "src/core/data/failover/failovers.ts";
const LOST_PARTS = "src/core/data/failover/lost_parts.ts";
const SLOW_BOOTS = "src/roles/manager/slow_boots.ts";
const RULED_OUT = 'isRuledOut() ? "ruled-out" : "over"';

export const REMOVED_RULES: Readonly<Record<string, RemovedRule>> = {
  "a dead data disk fails over": {
    file: LOST_PARTS,
    replace: ["if (!place?.GoneAt) return", "if (!place?.GoneAt || place.DiskFailed) return"],
    failure: /^it is late: shop, if h1 dies: runs on h2/,
  },
  "an app that has cleared its cache fails over": {
    file: "src/core/data/failover/emptied_copies.ts",
    replace: ["return Lost ? { Lost } : {};", "return {};"],
    failure: /^no problem names the last good copy/,
  },
  "a death during a safe update runs the old version from the standby": {
    file: FAILOVERS,
    replace: ["? isHeldByUpdate(view, set) :", "? true :"],
    failure: /^it is late: shop, if h1 dies: runs on h2/,
  },
  "a boot without Docker's disk obeys --failover 0": {
    file: LOST_PARTS,
    replace: ["plan.TakeOverMs === 0 || ", ""],
    failure: /^shop_db.* loses \d+ ms of writes to shop_data, not 0 ms$/,
  },
  "two standbys do not count on the same memory": {
    file: "src/core/data/standby/shared_room.ts",
    replace: ["!reservesRoom", "true"],
    failure: /^it is late: shop, if h1 dies: runs on h2/,
  },
  "a router that answers prevents no failover": {
    file: "src/model/networks/machine_probe.ts",
    replace: ["return probeAt(Addr)", "return probeAt(seen)"],
    failure: /^it is late: shop, if h3 dies: runs on h1/,
  },
  "a router that forwards its ports and answers pings prevents no failover": {
    file: "src/model/networks/machine_probe.ts",
    replace: ["pings: false", "pings: true"],
    failure: /^it is late: shop, if h3 dies: runs on h1/,
  },
  "a power cut of the house ends with a failover": {
    file: SLOW_BOOTS,
    replace: [RULED_OUT, '"ruled-out"'],
    failure: /^it is late: shop, if h1 dies: runs on h2/,
  },
  "a power cut of the house does not hide an earlier shutdown": {
    file: SLOW_BOOTS,
    replace: [`yield ${RULED_OUT}`, 'if (!isRuledOut()) yield "over"'],
    failure: /^shop_db.* loses \d+ ms of writes to shop_data, not 0 ms$/,
  },
};
