import { buildInfo } from "@/src/wiring/build_info.ts";

/** The version of this checkout. */
export const VERSION = buildInfo().version;

const [major, minor] = VERSION.split(".").map(Number);
/** A version that this one upgrades to without `--force`. */
export const NEXT_VERSION = `${major}.${minor! + 1}.0`;
